import NexaReplication
import Testing

/// A member with an empty disk and no upstream, among members of an existing cluster.
@Suite struct BootstrapTests {
    /// The address of a retired read replica may be used for anything.
    @Test(arguments: [false, true]) func onlyAnAnnouncementToAMemberFencesAClusterOfOne(isForReadReplica: Bool) {
        var bench = Bench.leader(of: ["a"])
        let other = NodeID(name: "x")
        var promoted = Promoted(clusterID: ClusterID(high: 9, low: 9), epoch: 5, firstLSN: 7, leader: other, address: "x:1")
        promoted.isForReadReplica = isForReadReplica
        let effects = bench.tell(.peer(other, .promoted(promoted)))
        #expect(bench.node.role == (isForReadReplica ? .leader : .fenced))
        #expect(effects.gates == (isForReadReplica ? [] : [.closed(leader: other, address: "x:1", epoch: 1)]))
    }

    private let a = NodeID(name: "a"), b = NodeID(name: "b")
    private let drawn = ClusterID(high: 9, low: 9)

    private func founder() -> Bench {
        let state = DurableState(clusterID: drawn, vote: Vote(epoch: 0, leader: nil, standing: .founder))
        return Bench("a", of: ["a", "b", "c"], state: state)
    }

    @Test func anEmptyFounderJoinsTheClusterOfAMember() {
        var (empty, member) = (founder(), Bench.leader(of: ["b", "a", "c"]))
        let responses = member.tell(.peer(a, empty.effects.messages[0])).messages
        #expect(empty.tell(.peer(b, responses[0])).dialed != nil)
        #expect(empty.node.role == .follower && empty.node.clusterID == .none && empty.node.vote.standing == .newcomer)
        #expect(member.node.role == .leader)
    }

    @Test func anEmptyFounderJoinsAMemberThatStillTakesItForTheLeader() {
        var empty = founder()
        var response = empty.reply(of: "b", epoch: 0, isGranted: false, isPreVote: true)
        response.leader = NodeID(name: "a")
        response.otherCluster = Bench.cluster
        let effects = empty.tell(.peer(NodeID(name: "b"), .voteResponse(response)))
        #expect(
            effects.contains { if case .note(.joinsExistingCluster(through: NodeID(name: "b"))) = $0 { true } else { false } })
        #expect(empty.node.role == .follower)
    }

    /// Any silent voter may be the one that holds the cluster's data.
    @Test(arguments: 2...5, [false, true]) func aFounderCampaignsOnlyWhenEveryVoterHasResponded(count: Int, hasCoordinator: Bool)
    {
        let names: [String] = Array(["a", "b", "c", "d", "e"].prefix(count))
        let state = DurableState(clusterID: drawn, vote: Vote(epoch: 0, leader: nil, standing: .founder))
        for respondingCount in 0..<count {
            var bench = Bench("a", of: names, state: state, hasCoordinator: hasCoordinator)
            if hasCoordinator { bench.tell(.coordination(.present(nil))) }
            var effects: [NodeEffect] = bench.effects
            for peer in names.dropFirst().prefix(respondingCount) {
                var response = bench.reply(of: peer, epoch: 0, isGranted: false, isPreVote: true)
                response.isNewcomer = true
                effects += bench.tell(.peer(NodeID(name: peer), .voteResponse(response)))
            }
            effects += bench.tell(.tick, after: ReplicationOptions().preVoteTimeout)
            #expect(campaigns(effects) == (respondingCount == count - 1), "\(respondingCount) responses")
            #expect(!bench.node.holdsClusterData)
        }
    }

    @Test func onlyAForcedPromotionFoundsAClusterWithoutTheOthers() {
        var bench = founder()
        #expect(bench.tell(.promote(.none)).failure == .unconfirmedFounder([b, NodeID(name: "c")]))
        #expect(campaigns(bench.tell(.promote(.acceptLoss))))
    }

    private func campaigns(_ effects: [NodeEffect]) -> Bool {
        effects.contains { if case .coordinate(.acquire) = $0 { true } else { false } }
    }

    @Test func aFounderWithRecordsKeepsItsCluster() {
        var bench = Bench.leader(of: ["a", "b", "c"], standing: .founder)
        bench.tell(.peer(b, .promoted(Promoted(clusterID: drawn, epoch: 8, firstLSN: 1, leader: b, address: "b:1"))))
        #expect(bench.node.role == .leader && bench.node.clusterID == Bench.cluster)
    }

    @Test func twoEmptyFoundersDoNotJoinEachOther() {
        var bench = founder()
        let request = VoteRequest(clusterID: Bench.cluster, epoch: 0, candidate: b, isPreVote: true)
        #expect(bench.tell(.peer(b, .voteRequest(request))).messages.isEmpty && bench.node.clusterID == drawn)
    }
}
