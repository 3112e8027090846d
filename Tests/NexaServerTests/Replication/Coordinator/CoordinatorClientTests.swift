import NIOCore
import NIOPosix
import NexaCluster
import NexaReplication
import NexaSystem
import Testing

@Suite struct CoordinatorClientTests {
    private static let cluster = ClusterID(high: 1, low: 2)
    private let a = NodeID(name: "a")
    private let b = NodeID(name: "b")
    private let configuration = ClusterConfiguration(members: [
        Member(name: "a", address: "h:1"), Member(name: "b", address: "h:2"),
    ])

    private func coordination(
        _ record: MemoryRecord, _ health: CoordinatorHealth = CoordinatorHealth(store: "the store"),
        limit: TimeAmount = .hours(1)
    ) -> CoordinatorClient {
        CoordinatorClient(
            record, configuration: configuration, eventLoop: MultiThreadedEventLoopGroup.singleton.next(), health: health,
            limit: limit)
    }

    /// The next event that answers this request.
    private func ask(_ coordination: CoordinatorClient, _ request: CoordinationRequest) async -> CoordinationEvent? {
        let (events, continuation) = AsyncStream<CoordinationEvent>.makeStream()
        coordination.submit(request) { continuation.yield($0) }
        return await events.first { _ in true }
    }

    private func text(epoch: Int, leader: String, voters: String) -> String {
        """
        nexadb leadership 1
        cluster 00000000000000010000000000000002
        epoch \(epoch)
        leader \(leader)
        voters \(voters)
        settled yes

        """
    }

    private func claim(_ node: NodeID, floor: Epoch) -> CoordinationRequest {
        .acquire(LeadershipClaim(node: node, clusterID: Self.cluster, floor: floor, proposed: floor + 1))
    }

    @Test func theFirstClaimMakesTheRecord() async {
        let record = MemoryRecord()
        let coordination = coordination(record)
        #expect(await ask(coordination, .read) == .present(nil))
        guard case .acquired(let epoch, let written?) = await ask(coordination, claim(a, floor: 6)) else {
            Issue.record("the claim was refused")
            return
        }
        #expect(epoch > 6 && written.epoch == epoch && written.leader == a)
        #expect(await ask(coordination, .read) == .present(written))
        #expect(await ask(coordination, .setVoters([a, b], epoch: epoch, settles: true)) == .votersSet([a, b], epoch: epoch))
        #expect(await ask(coordination, .setVoters([a], epoch: epoch)) == .votersSet([a], epoch: epoch))
        #expect(record.text == text(epoch: Int(epoch), leader: "a", voters: "a"))
        guard case .refused(let reason) = await ask(coordination, claim(b, floor: epoch)) else {
            Issue.record("b leads without what a wrote alone")
            return
        }
        #expect(reason.contains("a continued without this node"))
    }

    @Test func whatOthersWriteMeanwhileIsReadFirst() async {
        let record = MemoryRecord(text(epoch: 7, leader: "a", voters: "a b"))
        record.nextWrites(.overtaken(by: Array(text(epoch: 20, leader: "b", voters: "a b").utf8)))
        guard case .acquired(let epoch, _) = await ask(coordination(record), claim(a, floor: 7)) else {
            Issue.record("the claim was refused")
            return
        }
        #expect(epoch > 20)

        let other = MemoryRecord(text(epoch: 7, leader: "a", voters: "a b"))
        other.nextWrites(.overtaken(by: Array(text(epoch: 20, leader: "b", voters: "b").utf8)))
        #expect(await ask(coordination(other), .setVoters([a], epoch: 7)) == .lost(7))
        #expect(other.text == text(epoch: 20, leader: "b", voters: "b"))
    }

    @Test func aStoreThatFailsRefusesClaimsAndIsSilentToTheLeader() async {
        let record = MemoryRecord(text(epoch: 7, leader: "a", voters: "a b"))
        let health = CoordinatorHealth(store: "the store")
        let coordination = coordination(record, health)
        record.nextReads(.fails("no route"), .fails("no route"), .fails("no route"))
        #expect(await ask(coordination, .read) == .refused("the store: no route"))
        #expect(await ask(coordination, claim(b, floor: 7)) == .refused("the store: no route"))
        #expect(!health.isAvailable)
        #expect(health.text == "the store cannot be used: no route")
        // The first has no answer: the second comes first.
        let (events, continuation) = AsyncStream<CoordinationEvent>.makeStream()
        coordination.submit(.setVoters([a], epoch: 7)) { continuation.yield($0) }
        #expect(await ask(coordination, .read) != nil)
        coordination.submit(.setVoters([b], epoch: 7)) { continuation.yield($0) }
        #expect(await events.first { _ in true } == .votersSet([b], epoch: 7))
        #expect(health.text == "the store answers: a leads in epoch 7, b has everything")
    }

    @Test func aStoreThatDoesNotAnswerIsGivenUp() async {
        let record = MemoryRecord(text(epoch: 7, leader: "a", voters: "a b"))
        let coordination = coordination(record, limit: .milliseconds(20))
        record.nextReads(.silent)
        #expect(await ask(coordination, .read) == .refused("the store: timed out"))
    }

    /// The leader wanted to go on alone, gave up, and has everybody again: the old wish must not come true later.
    @Test func aWriteThatComesLateChangesNothing() async {
        let before = text(epoch: 7, leader: "a", voters: "a b")
        let record = MemoryRecord(before)
        record.nextWrites(.silent)
        let impatient = coordination(record, limit: .milliseconds(20))
        // Nobody answers the first: the second, which waits behind it, tells when it was given up. On a busy machine that may be before it
        // has written.
        repeat {
            impatient.submit(.setVoters([a], epoch: 7)) { _ in }
            _ = await ask(impatient, .read)
        } while record.lateCount == 0
        #expect(await ask(coordination(record), .setVoters([a, b], epoch: 7)) == .votersSet([a, b], epoch: 7))
        #expect(record.arrive() == 0)
        #expect(record.text == before)
    }

    @Test func aRecordThatIsRestoredTwiceIsNotLost() async {
        let record = MemoryRecord()
        let coordination = coordination(record)
        let own = LeadershipRecord(clusterID: Self.cluster, epoch: 7, leader: a, voters: [a, b], isSettled: true)
        record.nextWrites(.unanswered)
        coordination.submit(.restore(own)) { _ in }
        // What waits behind the first fails with it.
        _ = await ask(coordination, .read)
        #expect(await ask(coordination, .restore(own)) == .votersSet([a, b], epoch: 7))
        #expect(record.text == text(epoch: 7, leader: "a", voters: "a b"))
    }

    @Test func whatIsNoRecordIsLeftAlone() async {
        let record = MemoryRecord("somebody's shopping list")
        guard case .refused(let reason) = await ask(coordination(record), claim(a, floor: 1)) else {
            Issue.record("it was written over")
            return
        }
        #expect(reason == "the store: the stored value is not a NexaDB leadership record; it is left unchanged")
        #expect(record.text == "somebody's shopping list")
    }
}
