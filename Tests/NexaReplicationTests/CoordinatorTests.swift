import NexaReplication
import NexaSystem
import Testing

/// Two nodes and a witness, as one of the nodes sees it.
@Suite struct CoordinatorTests {
    private let a = NodeID(name: "a"), b = NodeID(name: "b")

    private func record(_ epoch: Epoch, _ leader: NodeID, _ voters: [NodeID]) -> LeadershipRecord {
        LeadershipRecord(clusterID: Bench.cluster, epoch: epoch, leader: leader, voters: voters, isSettled: true)
    }

    private func requests(_ effects: [NodeEffect]) -> [CoordinationRequest] {
        effects.compactMap { if case .coordinate(let request) = $0 { request } else { nil } }
    }

    /// `a` leads epoch 1, and `b` follows.
    private func leader() -> Bench {
        var bench = Bench("a", of: ["a", "b"], hasCoordinator: true)
        bench.tell(.coordination(.present(record(0, a, [a, b]))))
        bench.tell(.tick, after: 1_000_000)
        bench.tell(.coordination(.acquired(1, record(1, a, [a, b]))))
        bench.tell(.votePersisted(Vote(epoch: 1, leader: a)))
        bench.tell(.epochStartAppended(1, lsn: 1, chain: 11))
        bench.tell(.durable(1, generation: 0))
        bench.attach("b", session: 1)
        bench.acknowledge(1, durable: 1)
        return bench
    }

    @Test func aLeaderGoesOnAloneOnlyWhenTheRecordSaysSo() {
        var bench = leader()
        #expect(bench.node.role == .leader && bench.node.log.committed == 1)
        bench.tell(.appended(end: 2, byteCount: 200))
        #expect(bench.tell(.durable(2, generation: 0)).committed == nil)
        // Silent for longer than a leader waits.
        #expect(requests(bench.tell(.tick, after: 1_100_000)) == [.setVoters([a], epoch: 1)])
        #expect(bench.node.log.committed == 1)
        #expect(bench.tell(.coordination(.votersSet([a], epoch: 1))).committed == 2)
    }

    @Test(arguments: [false, true]) func aVoterThatRespondsIsRemovedOnlyIfItMakesNoProgress(isStuck: Bool) {
        var bench = leader()
        bench.tell(.appended(end: 20, byteCount: 200))
        bench.tell(.durable(20, generation: 0))
        var recorded = [a, b]
        for step in LSN(1)...8 {
            bench.tell(.shipped(SessionID(1), last: 20, byteCount: 0))
            bench.acknowledge(1, durable: isStuck ? 1 : step)
            for case .setVoters(let voters, _, _) in requests(bench.tell(.tick, after: 500_000)) {
                recorded = voters
                bench.tell(.coordination(.votersSet(voters, epoch: 1)))
            }
        }
        #expect(Set(recorded) == (isStuck ? [a] : [a, b]))
    }

    @Test func aVoterIsNeededAgainBeforeTheRecordHasIt() {
        var bench = leader()
        bench.tell(.tick, after: 1_100_000)
        bench.tell(.coordination(.votersSet([a], epoch: 1)))
        // It is back, and has everything, but perhaps it asks another witness.
        bench.acknowledge(1, durable: 1)
        #expect(requests(bench.tell(.tick, after: 300_000)).allSatisfy { $0 == .read })
        bench.acknowledge(1, durable: 1, recordEpoch: 1)
        let asked = requests(bench.tell(.tick, after: 300_000))
        guard case .setVoters(let voters, 1, false)? = asked.first else { return #expect(Bool(false), "\(asked)") }
        #expect(Set(voters) == [a, b])
        // Nobody knows now which record holds.
        bench.tell(.appended(end: 2, byteCount: 200))
        #expect(bench.tell(.durable(2, generation: 0)).committed == nil)
        #expect(bench.acknowledge(1, durable: 2).committed == 2)
    }

    /// b is heard through another follower, which tells what b has and nothing else.
    @Test func aLostRecordIsWrittenAgainWhenALaterWriteIsCommitted() {
        var bench = leader()
        func isRestored() -> Bool {
            requests(bench.tell(.tick, after: 300_000)).contains { if case .restore = $0 { true } else { false } }
        }
        bench.tell(.coordination(.missing(1)))
        bench.acknowledge(1, durable: 1)
        #expect(!isRestored())
        bench.tell(.appended(end: 2, byteCount: 200))
        bench.tell(.durable(2, generation: 0))
        #expect(!isRestored())
        bench.acknowledge(1, durable: 2)
        #expect(isRestored())
    }

    /// The record was lost between a claim and its repetition.
    @Test func aRecordThatItsOwnClaimBeganAgainIsSettledAgain() {
        var bench = leader()
        var begun = record(1, a, [a, b])
        begun.isSettled = false
        bench.tell(.coordination(.present(begun)))
        bench.tell(.appended(end: 2, byteCount: 200))
        bench.tell(.durable(2, generation: 0))
        bench.acknowledge(1, durable: 2)
        #expect(requests(bench.tell(.tick, after: 300_000)) == [.restore(record(1, a, [a, b]))])
    }

    @Test func aLeaderRewritesARecordThatWasRolledBack() {
        var bench = leader()
        bench.tell(.tick, after: 1_100_000)
        bench.tell(.coordination(.votersSet([a], epoch: 1)))
        #expect(requests(bench.tell(.tick, after: 500_000)) == [.read])
        #expect(requests(bench.tell(.coordination(.present(record(1, a, [a]))))).isEmpty)
        #expect(requests(bench.tell(.coordination(.present(record(1, a, [a, b]))))) == [.restore(record(1, a, [a]))])
    }

    @Test func aRecordBehindTheClaimantCountsAsLost() {
        let members = ClusterConfiguration(members: ["a", "b"].map { Member(name: $0, address: "\($0):1") })
        let claim = LeadershipClaim(node: a, clusterID: Bench.cluster, floor: 5, proposed: 6)
        let outcome = LeadershipRecord.decide(.acquire(claim), present: record(4, a, [a]), configuration: members)
        guard case .write(let written, _) = outcome else { return #expect(Bool(false), "\(outcome)") }
        #expect(!written.isSettled && Set(written.voters) == [a, b])
    }

    @Test func aNodeThatLacksKnownCommitsNeverCampaigns() {
        let state = DurableState(clusterID: Bench.cluster, vote: Vote(epoch: 1, leader: b))
        var bench = Bench("a", of: ["a", "b"], follow: "b:1", state: state, hasCoordinator: true)
        var reply = bench.reply(of: "b", epoch: 1, isGranted: false, isPreVote: true, last: LogPosition(epoch: 1, lsn: 9))
        reply.committed = 9
        var lookCount = 0
        for _ in 0..<80 where requests(bench.tell(.tick, after: 250_000)).contains(.read) {
            lookCount += 1
            bench.tell(.peer(b, .voteResponse(reply)))
            bench.tell(.coordination(.present(record(1, b, [a, b]))))
        }
        #expect(lookCount > 2 && bench.node.role == .follower)
    }

    @Test func aLeaderWhoseRecordAnotherHasTakenStepsDown() {
        var bench = leader()
        bench.tell(.tick, after: 1_100_000)
        bench.tell(.coordination(.lost(1)))
        #expect(bench.node.role == .fenced)
    }

    @Test func aNodeThatTheRecordOmitsDoesNotCampaign() {
        let state = DurableState(clusterID: Bench.cluster, vote: Vote(epoch: 1, leader: b))
        var bench = Bench("a", of: ["a", "b"], follow: "b:1", state: state, hasCoordinator: true)
        // Long enough to miss the leader and to ask.
        for _ in 0..<40 {
            let asked = requests(bench.tell(.tick, after: 250_000))
            if asked.contains(.read) { bench.tell(.coordination(.present(record(1, b, [b])))) }
            #expect(!asked.contains { if case .acquire = $0 { true } else { false } })
        }
        #expect(bench.node.role == .follower)
    }

    /// The operator vouched for what it lacks when the claim was written: it does not have to be forced again.
    @Test func whoWasForcedAndCrashedBeforeItLedLeadsByTheRecord() {
        let members = ClusterConfiguration(members: ["a", "b"].map { Member(name: $0, address: "\($0):1") })
        let claim = LeadershipClaim(node: a, clusterID: Bench.cluster, floor: 1, proposed: 2, isForced: true)
        let outcome = LeadershipRecord.decide(.acquire(claim), present: record(1, b, [b]), configuration: members)
        guard case .write(let forced, _) = outcome else { return #expect(Bool(false), "\(outcome)") }
        let state = DurableState(clusterID: Bench.cluster, vote: Vote(epoch: forced.epoch, leader: a))
        var bench = Bench("a", of: ["a", "b"], state: state, hasCoordinator: true)
        bench.tell(.coordination(.present(forced)))
        let asked = requests(bench.tell(.tick, after: 1_000_000))
        guard case .acquire(let next)? = asked.first else { return #expect(Bool(false), "\(asked)") }
        #expect(!next.isForced)
        let record = record(next.proposed, a, forced.voters)
        bench.tell(.coordination(.acquired(next.proposed, record)))
        bench.tell(.votePersisted(Vote(epoch: next.proposed, leader: a)))
        #expect(bench.node.role == .leader)
    }

    @Test func aVoterInTheRecordCampaignsAlone() {
        let state = DurableState(clusterID: Bench.cluster, vote: Vote(epoch: 1, leader: b))
        var bench = Bench("a", of: ["a", "b"], follow: "b:1", state: state, hasCoordinator: true)
        var claims = 0
        for _ in 0..<40 where claims == 0 {
            var asked = requests(bench.tell(.tick, after: 250_000))
            if asked.contains(.read) { asked += requests(bench.tell(.coordination(.present(record(1, b, [a, b]))))) }
            claims += asked.count { if case .acquire = $0 { true } else { false } }
        }
        #expect(claims == 1 && bench.node.role == .candidate)
    }
}
