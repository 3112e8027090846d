import NexaReplication
import NexaSystem
import Testing

/// What a witness or etcd answers, whoever asks in whatever order.
@Suite struct LeadershipRecordTests {
    private let a = NodeID(name: "a"), b = NodeID(name: "b")
    private let cluster = ClusterID(high: 1, low: .max)
    private let members = ClusterConfiguration(members: [Member(name: "a", address: "a:1"), Member(name: "b", address: "b:1")])

    private func record(_ epoch: Epoch, _ leader: NodeID, _ voters: [NodeID], isSettled: Bool = true) -> LeadershipRecord {
        LeadershipRecord(clusterID: cluster, epoch: epoch, leader: leader, voters: voters, isSettled: isSettled)
    }

    private func decide(_ request: CoordinationRequest, _ present: LeadershipRecord?) -> LeadershipRecord.Outcome {
        LeadershipRecord.decide(request, present: present, configuration: members)
    }

    private func claim(_ node: NodeID, isForced: Bool = false) -> CoordinationRequest {
        .acquire(LeadershipClaim(node: node, clusterID: cluster, floor: 0, proposed: 1, isForced: isForced))
    }

    private func written(_ outcome: LeadershipRecord.Outcome) -> LeadershipRecord? {
        if case .write(let record, _) = outcome { record } else { nil }
    }

    private func isRefused(_ outcome: LeadershipRecord.Outcome) -> Bool {
        if case .answer(.refused) = outcome { true } else { false }
    }

    @Test func theFirstLeaderBeginsARecordOfAllVoters() throws {
        let first = try #require(written(decide(claim(a), nil)))
        #expect(Set(first.voters) == [a, b] && first.leader == a)
        // Nobody knows yet whether the others use this record.
        #expect(!first.isSettled)
    }

    @Test func eachClaimHasANewerEpoch() throws {
        let first = try #require(written(decide(claim(a), nil)))
        let second = try #require(written(decide(claim(b), first)))
        let third = try #require(written(decide(claim(b), second)))
        #expect(first.epoch < second.epoch && second.epoch < third.epoch)
        #expect(third.voters == first.voters)
    }

    @Test func whoWasLeftOutDoesNotLeadUnlessItIsForced() {
        let alone = record(5, a, [a])
        #expect(isRefused(decide(claim(b), alone)))
        #expect(written(decide(claim(b, isForced: true), alone))?.voters == [b])
        #expect(written(decide(claim(a), alone))?.voters == [a])
    }

    @Test func onlyTheLeaderOfTheRecordChangesItsVoters() {
        let present = record(5, a, [a, b])
        #expect(decide(.setVoters([a], epoch: 5), present) == .write(record(5, a, [a]), then: .votersSet([a], epoch: 5)))
        #expect(decide(.setVoters([b], epoch: 4), present) == .answer(.lost(4)))
        #expect(decide(.setVoters([a], epoch: 5), nil) == .answer(.missing(5)))
    }

    /// Before the loss, b may have led epoch 6 alone.
    @Test func aRecordThatADelayedClaimRecreatedCountsAsLost() {
        let recreated = record(5, a, [a, b], isSettled: false)
        #expect(decide(.setVoters([a], epoch: 5), recreated) == .answer(.missing(5)))
        #expect(decide(.setVoters([a, b], epoch: 5), recreated) == .answer(.missing(5)))
        #expect(written(decide(.setVoters([a, b], epoch: 5, settles: true), recreated)) == record(5, a, [a, b]))
    }

    @Test func aLostRecordIsWrittenAgainByItsLeaderAlone() {
        let lost = record(5, a, [a, b])
        #expect(decide(.restore(lost), nil) == .write(lost, then: .votersSet([a, b], epoch: 5)))
        #expect(decide(.restore(lost), record(6, b, [a, b], isSettled: false)) == .answer(.lost(5)))
        // The answer was lost, not the request.
        #expect(decide(.restore(lost), lost) == .write(lost, then: .votersSet([a, b], epoch: 5)))
    }

    @Test func anotherClustersRecordIsLeftAlone() {
        let other = LeadershipRecord(clusterID: ClusterID(high: 9, low: 9), epoch: 5, leader: a, voters: [a], isSettled: true)
        #expect(isRefused(decide(claim(a, isForced: true), other)))
    }

    @Test func theTextSaysWhatItMeans() {
        let gone = NodeID(name: "gone")
        let record = record(7, a, [a, gone], isSettled: false)
        let text = record.text(members)
        #expect(
            text == """
                nexadb leadership 1
                cluster 0000000000000001ffffffffffffffff
                epoch 7
                leader a
                voters a #\(String(gone.rawValue, radix: 16))
                settled no

                """)
        #expect(LeadershipRecord(text: text) == record)
        #expect(LeadershipRecord(text: text.replacing("\n", with: "\r\n") + "later 5\r\n") == record)
    }

    @Test(arguments: [
        "", "nexadb leadership 2\n", "nexadb leadership 1\n",
        "nexadb leadership 1\ncluster 0\nepoch 7\nleader a\nvoters a\nsettled yes\n",
        "nexadb leadership 1\ncluster 0000000000000001ffffffffffffffff\nepoch -7\nleader a\nvoters a\nsettled yes\n",
        "nexadb leadership 1\ncluster 0000000000000001ffffffffffffffff\nepoch 7\nleader a\nvoters \nsettled yes\n",
        "nexadb leadership 1\ncluster 0000000000000001ffffffffffffffff\nepoch 7\nleader a\nvoters a #zz\nsettled yes\n",
    ]) func otherTextIsNoRecord(_ text: String) {
        #expect(LeadershipRecord(text: text) == nil)
    }
}
