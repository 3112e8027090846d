import NexaReplication
import Testing

@Suite struct TypedValuesGateTests {
    @Test func anOlderMemberCountsUntilItReturnsUpgraded() {
        var bench = Bench.leader(of: ["a", "b", "c"])
        bench.attach("b", session: 1, features: [ReplicationFeature.typedValues])
        #expect(bench.node.nodeWithoutTypedValues == nil)
        bench.attach("c", session: 2, features: [])
        #expect(bench.node.nodeWithoutTypedValues == "c")
        bench.tell(.closed(SessionID(2)))
        #expect(bench.node.nodeWithoutTypedValues == "c", "also while it is down")
        bench.attach("c", session: 3, features: [ReplicationFeature.typedValues])
        #expect(bench.node.nodeWithoutTypedValues == nil)
    }

    @Test func anOlderFollowerThatIsNoMemberCountsWhileItIsConnected() {
        var bench = Bench.leader(of: ["a", "b", "c"])
        bench.attach("d", session: 1, features: [])
        #expect(bench.node.nodeWithoutTypedValues == "d")
        bench.tell(.closed(SessionID(1)))
        #expect(bench.node.nodeWithoutTypedValues == nil)
    }
}
