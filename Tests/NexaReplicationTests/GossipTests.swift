import NexaReplication
import Testing

@Suite struct GossipTests {
    @Test func membersLearnOfANewReplicaAtTheNextTick() {
        var bench = Bench.leader(of: ["a", "b", "c"])
        func namesSentToB() -> [String] {
            bench.tell(.tick).flatMap { effect -> [String] in
                guard case .send(SessionID(1), .topology(let topology)) = effect else { return [] }
                return topology.nodes.map(\.name)
            }
        }
        bench.attach("b", session: 1)
        #expect(namesSentToB().isEmpty)
        bench.attach("replica", session: 2)
        #expect(namesSentToB().contains("replica"))
        #expect(namesSentToB().isEmpty)
    }
}
