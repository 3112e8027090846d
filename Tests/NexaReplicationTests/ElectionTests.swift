import NexaReplication
import NexaSystem
import Testing

/// Election timeouts, pre-vote and leader stickiness. A bench has three members, a, b and c; b or c follows a.
@Suite struct ElectionTests {
    private static let second: Microseconds = 1_000_000
    private static let a = NodeID(name: "a")
    private static let b = NodeID(name: "b")
    private static let c = NodeID(name: "c")

    /// A member with one record of epoch 1 that has followed a until now.
    private func follower(
        _ name: String, of names: [String] = ["a", "b", "c"], options: ReplicationOptions = ReplicationOptions(), end: LSN = 1
    ) -> Bench {
        var history = EpochHistory()
        history.begin(1, at: 1)
        let state = DurableState(
            clusterID: Bench.cluster, vote: Vote(epoch: 1, leader: Self.a), history: history, end: end, chain: 11)
        var bench = Bench(name, of: names, follow: "a:1", state: state, options: options)
        let session = bench.effects.dialed!
        bench.tell(.upstreamConnected(session))
        bench.tell(
            .upstream(
                session,
                .welcome(
                    Welcome(
                        decision: .stream, reason: "", clusterID: Bench.cluster, node: Self.a, epoch: 1, leader: Self.a,
                        leaderAddress: "a:1", history: history, from: end + 1, truncateTo: 0, chain: 11, end: end, committed: 1,
                        windowByteCount: 0, heartbeatInterval: 0, retryAfter: 0, features: [], via: []))))
        return bench
    }

    private func voteRequests(_ effects: [NodeEffect]) -> [VoteRequest] {
        effects.messages.compactMap { if case .voteRequest(let request) = $0 { request } else { nil } }
    }

    private func answers(_ effects: [NodeEffect]) -> [VoteResponse] {
        effects.messages.compactMap { if case .voteResponse(let reply) = $0 { reply } else { nil } }
    }

    /// Ticks until the node asks the others; how long that took.
    private func untilItAsks(_ bench: inout Bench, within limit: Microseconds = 10 * second) -> Microseconds? {
        let begin = bench.now
        while bench.now < begin + limit {
            if voteRequests(bench.tell(.tick, after: 50_000)).contains(where: \.isPreVote) { return bench.now - begin }
        }
        return nil
    }

    private func position(_ lsn: LSN) -> LogPosition { LogPosition(epoch: 1, lsn: lsn) }

    /// It will not campaign, and its rejection arrives before any vote, which has to be written first.
    @Test func aNewcomerWithALongerLogEndsNoElection() {
        var bench = follower("b")
        _ = untilItAsks(&bench)
        bench.tell(
            .peer(Self.c, .voteResponse(bench.reply(of: "c", epoch: 1, isGranted: false, isPreVote: true, last: position(1)))))
        bench.tell(.tick, after: bench.node.setup.options.preVoteGrace)
        bench.tell(.coordination(.acquired(4, nil)))
        bench.tell(.votePersisted(Vote(epoch: 4, leader: Self.b)))
        var refusal = bench.reply(of: "a", epoch: 4, isGranted: false, last: position(9))
        refusal.votedEpoch = 1
        refusal.isNewcomer = true
        bench.tell(.peer(Self.a, .voteResponse(refusal)))
        #expect(bench.node.role == .candidate)
        bench.tell(.peer(Self.c, .voteResponse(bench.reply(of: "c", epoch: 4, isGranted: true, last: position(1)))))
        #expect(bench.node.role == .leader)
    }

    @Test func aFollowerCampaignsAfterWinningAPreVote() {
        var bench = follower("b")
        let waited = untilItAsks(&bench)!
        #expect(
            waited >= bench.node.setup.options.electionTimeout && waited <= 2 * bench.node.setup.options.electionTimeout + 100_000
        )
        #expect(bench.node.role == .follower && bench.node.vote.epoch == 1)
        bench.tell(
            .peer(Self.c, .voteResponse(bench.reply(of: "c", epoch: 1, isGranted: false, isPreVote: true, last: position(1)))))
        #expect(bench.node.role == .follower, "the leader has a moment to say that it lives")
        bench.tell(.tick, after: bench.node.setup.options.preVoteGrace)
        #expect(bench.node.role == .candidate)
        bench.tell(.coordination(.acquired(4, nil)))
        let asked = voteRequests(bench.tell(.votePersisted(Vote(epoch: 4, leader: Self.b))))
        #expect(
            asked.map(\.last) == [position(1), position(1)]
                && asked.allSatisfy { $0.isAutomatic && !$0.isPreVote && $0.epoch == 4 })
        bench.tell(.peer(Self.c, .voteResponse(bench.reply(of: "c", epoch: 4, isGranted: true, last: position(1)))))
        #expect(bench.node.role == .leader)
    }

    /// It is heard, and says in each frame that it has not heard this node since. Frames that were
    /// queued on a slow link have an old echo too, but one that advances.
    @Test func aLeaderThatHearsNobodyIsMissed() {
        let interval = ReplicationOptions().heartbeatInterval
        for (isDeaf, delay, heartbeatCount) in [(true, 0, 8), (false, 0, 20), (false, 5_000_000 as Microseconds, 20)] {
            var bench = follower("b")
            let session = SessionID(ReplicaNode.ownSessionBit | 1)
            let begin = bench.now
            var asks = false
            for count in 1...heartbeatCount where !asks {
                let echo = isDeaf ? begin : bench.now - min(bench.now - Microseconds(count), delay)
                let stamp = FrameStamp(epoch: 1, committed: 1, end: 1, sentAt: Microseconds(count) * interval, echo: echo)
                bench.tell(
                    .upstream(session, .heartbeat(Heartbeat(stamp: stamp, leader: Self.a, topologyVersion: 1))), after: interval)
                asks = voteRequests(bench.tell(.tick)).contains(where: \.isPreVote)
            }
            #expect(asks == isDeaf)
        }
    }

    @Test func anAnswerFromBeforeThePresentLeaderCountsForNothing() {
        var bench = follower("b")
        _ = untilItAsks(&bench)
        bench.tell(.peer(Self.c, .voteResponse(bench.reply(of: "c", epoch: 0, isGranted: false, isPreVote: true))))
        bench.tell(.tick, after: bench.node.setup.options.preVoteGrace)
        #expect(bench.node.role == .follower)
    }

    @Test func oneThatAloneMissesTheLeaderStaysAFollower() {
        var bench = follower("b")
        _ = untilItAsks(&bench)
        var reply = bench.reply(of: "c", epoch: 1, isGranted: false, isPreVote: true, last: position(1))
        reply.leader = Self.a
        reply.leaderEpoch = 1
        bench.tell(.peer(Self.c, .voteResponse(reply)))
        bench.tell(.tick, after: Self.second)
        #expect(bench.node.role == .follower && bench.node.vote.epoch == 1)
        // Nobody answers at all: it asks for ever, and its epoch stays.
        for _ in 0..<200 { bench.tell(.tick, after: 200_000) }
        #expect(bench.node.role == .follower && bench.node.vote.epoch == 1)
    }

    /// It was on its way for so long that a leader has come and gone since.
    @Test func aStalePreVoteResponseStartsNoCampaign() {
        var bench = follower("b")
        _ = untilItAsks(&bench)
        bench.tell(
            .peer(Self.c, .voteResponse(bench.reply(of: "c", epoch: 0, isGranted: false, isPreVote: true, last: position(1)))))
        bench.tell(.tick, after: bench.node.setup.options.preVoteGrace)
        #expect(bench.node.role == .follower)
        bench.tell(
            .peer(Self.c, .voteResponse(bench.reply(of: "c", epoch: 1, isGranted: false, isPreVote: true, last: position(1)))))
        #expect(bench.node.role == .candidate)
    }

    /// d was made a member and has not heard of it: its vote counts, so it has to know whether a lives.
    @Test func whoDoesNotKnowThatItVotesAsksTheLeaderAsWell() {
        var bench = follower("d")
        bench.tell(.tick, after: bench.node.setup.options.electionTimeout)
        func ask(_ epoch: Epoch, isPreVote: Bool) -> [NodeEffect] {
            let request = VoteRequest(
                clusterID: Bench.cluster, epoch: epoch, candidate: Self.b, isPreVote: isPreVote, isAutomatic: true,
                last: position(1))
            return bench.tell(.peer(Self.b, .voteRequest(request)))
        }
        let asked = ask(1, isPreVote: true)
        #expect(
            asked.contains { if case .sendPeer(Self.a, .voteRequest(let question)) = $0 { question.isPreVote } else { false } })
        var word = bench.reply(of: "a", epoch: 1, isGranted: false, isPreVote: true, last: position(1))
        word.leader = Self.a
        word.leaderEpoch = 1
        bench.tell(.peer(Self.a, .voteResponse(word)))
        let refusal = answers(ask(4, isPreVote: false))[0]
        #expect(!refusal.isGranted && refusal.leader == Self.a)
    }

    @Test func aNodeThatHearsALeaderRejectsAnAutomaticCampaign() {
        var bench = follower("c")
        let asked = VoteRequest(clusterID: Bench.cluster, epoch: 4, candidate: Self.b, isAutomatic: true, last: position(1))
        let refusal = answers(bench.tell(.peer(Self.b, .voteRequest(asked))))[0]
        #expect(!refusal.isGranted && refusal.leader == Self.a && refusal.votedEpoch == 1)
        // A requested campaign gets the vote.
        bench.tell(
            .peer(Self.b, .voteRequest(VoteRequest(clusterID: Bench.cluster, epoch: 4, candidate: Self.b, last: position(1)))))
        #expect(answers(bench.tell(.votePersisted(Vote(epoch: 4, leader: Self.b))))[0].isGranted)
    }

    @Test func aCandidateWithAnOlderLogIsRefusedAndDeposesNobody() {
        var bench = Bench.leader(of: ["a", "b", "c"])
        bench.attach("b", session: 1)
        bench.tell(.appended(end: 3, byteCount: 300))
        bench.tell(.durable(3, generation: 0))
        let stale = VoteRequest(clusterID: Bench.cluster, epoch: 5, candidate: Self.c, last: position(2))
        let refusal = answers(bench.tell(.peer(Self.c, .voteRequest(stale))))[0]
        #expect(!refusal.isGranted && refusal.last == position(3) && bench.node.role == .leader)
    }

    @Test func aPreVotePromptsANodeWithALongerLog() {
        var options = ReplicationOptions()
        options.failover = .noCandidate
        for (options, isAtOnce) in [(ReplicationOptions(), true), (options, false)] {
            var bench = follower("b", options: options, end: 2)
            // a is silent for longer than anybody waits; the one that is no candidate does nothing.
            bench.tell(.tick, after: options.electionTimeout)
            let asked = VoteRequest(
                clusterID: Bench.cluster, epoch: 1, candidate: Self.c, isPreVote: true, isAutomatic: true, last: position(1))
            #expect(voteRequests(bench.tell(.peer(Self.c, .voteRequest(asked)))).isEmpty != isAtOnce)
            if !isAtOnce { #expect(untilItAsks(&bench)! >= options.electionTimeout) }
        }
    }

    @Test func whoIsNoCandidateLeadsUntilACandidateHasItsRecords() {
        var options = ReplicationOptions()
        options.failover = .noCandidate
        var bench = follower("b", options: options, end: 2)
        bench.tell(.tick, after: options.electionTimeout)
        let asked = VoteRequest(
            clusterID: Bench.cluster, epoch: 1, candidate: Self.c, isPreVote: true, isAutomatic: true, last: position(1))
        bench.tell(.peer(Self.c, .voteRequest(asked)))
        _ = untilItAsks(&bench)
        bench.tell(
            .peer(Self.c, .voteResponse(bench.reply(of: "c", epoch: 1, isGranted: false, isPreVote: true, last: position(1)))))
        bench.tell(.tick, after: options.preVoteGrace)
        bench.tell(.coordination(.acquired(4, nil)))
        bench.tell(.votePersisted(Vote(epoch: 4, leader: Self.b)))
        bench.tell(.peer(Self.c, .voteResponse(bench.reply(of: "c", epoch: 4, isGranted: true, last: position(1)))))
        bench.tell(.epochStartAppended(4, lsn: 3, chain: 13))
        #expect(bench.tell(.durable(3, generation: 0)).gates == [.open(4)])
        bench.attach("c", session: 1)
        #expect(bench.tell(.tick, after: 2 * options.electionTimeout).gates.isEmpty, "c has not caught up")
        bench.acknowledge(1, durable: 3, epoch: 4)
        #expect(bench.tell(.tick, after: options.electionTimeout).gates == [.parked])
    }

    @Test func failoverOffStartsNoPreVote() {
        var options = ReplicationOptions()
        options.failover = .off
        var bench = follower("b", options: options)
        #expect(untilItAsks(&bench, within: 60 * Self.second) == nil)
    }

    /// It probes its peers for a relay, and does not campaign even if they grant every probe.
    @Test func aNoCandidateVoterOnlyProbes() {
        var options = ReplicationOptions()
        options.failover = .noCandidate
        var bench = follower("b", options: options)
        var requests: [VoteRequest] = []
        for _ in 0..<1_200 {
            let sent = voteRequests(bench.tell(.tick, after: 50_000))
            guard !sent.isEmpty else { continue }
            let grant = bench.reply(of: "c", epoch: 1, isGranted: true, isPreVote: true, last: position(1))
            requests += sent + voteRequests(bench.tell(.peer(Self.c, .voteResponse(grant))))
        }
        #expect(!requests.isEmpty && requests.allSatisfy { $0.isPreVote && !$0.isAutomatic && $0.last == nil })
        #expect(bench.node.vote == Vote(epoch: 1, leader: Self.a))
    }

    @Test func twoNodesElectNobody() {
        var bench = follower("b", of: ["a", "b"])
        #expect(untilItAsks(&bench, within: 60 * Self.second) == nil)
    }

    @Test func lowerPrioritiesWaitLonger() {
        var options = ReplicationOptions()
        options.priority = 50
        var bench = follower("b", options: options)
        #expect(untilItAsks(&bench)! >= 2 * options.electionTimeout)
    }

    @Test func aLeaderThatStoodStillReadsWhatTheOthersSaidFirst() {
        var bench = Bench.leader(of: ["a", "b", "c"])
        bench.attach("b", session: 1)
        bench.acknowledge(1, durable: 1)
        bench.tell(.tick, after: 3_600 * Self.second)
        #expect(bench.node.role == .leader && bench.node.leaseEnd < bench.now)
        // The line was given up meanwhile.
        bench.attach("b", session: 2)
        bench.acknowledge(2, durable: 1)
        bench.tell(.tick, after: 4 * Self.second)
        #expect(bench.node.role == .leader)
    }

    /// They may restart where the leader cannot reach them, and elect another one there.
    @Test func votersThatStoppedCleanlyCountAsSilent() {
        var bench = Bench.leader(of: ["a", "b", "c"])
        for (session, name) in [(UInt64(1), "b"), (2, "c")] {
            bench.attach(name, session: session)
            bench.acknowledge(session, durable: 1)
            bench.tell(.downstream(SessionID(session), .stop(ReplicationStop(.shutdown))))
        }
        for _ in 0..<7 { bench.tell(.tick, after: Self.second / 2) }
        #expect(bench.node.role == .fenced)
    }

    @Test func aLeaderWithFailoverOffStepsDownIfTheOthersElect() {
        var options = ReplicationOptions()
        options.failover = .off
        for (features, role) in [([HandshakeFlag.noCandidate], NodeRole.leader), ([], .fenced)] {
            var bench = Bench.leader(of: ["a", "b", "c"], options: options)
            bench.attach("b", session: 1, features: features)
            bench.acknowledge(1, durable: 1)
            for _ in 0..<7 { bench.tell(.tick, after: Self.second / 2) }
            #expect(bench.node.role == role)
        }
    }

    @Test func aRefusedConnectionStartsThePreVoteAtOnce() {
        for isRefused in [true, false] {
            var bench = follower("b")
            bench.tell(.closed(SessionID(ReplicaNode.ownSessionBit | 1)))
            let session = bench.tell(.tick).dialed!
            if isRefused { bench.tell(.upstreamRefused(session)) }
            bench.tell(.closed(session))
            #expect(voteRequests(bench.tell(.tick)).isEmpty != isRefused)
            bench.tell(
                .peer(Self.c, .voteResponse(bench.reply(of: "c", epoch: 1, isGranted: false, isPreVote: true, last: position(1))))
            )
            #expect((bench.node.role == .candidate) == isRefused)
        }
    }

    /// The relay has lost the leader, while c still streams from the relay.
    @Test func aLeaderHeardThroughTheCandidateDoesNotBlockIt() {
        var history = EpochHistory()
        history.begin(1, at: 1)
        let state = DurableState(
            clusterID: Bench.cluster, vote: Vote(epoch: 1, leader: Self.a), history: history, end: 1, chain: 11)
        var bench = Bench("c", of: ["a", "b", "c", "d"], follow: "b:1", state: state)
        let session = bench.effects.dialed!
        bench.tell(.upstreamConnected(session))
        let welcome = Welcome(
            decision: .stream, reason: "", clusterID: Bench.cluster, node: Self.b, epoch: 1, leader: Self.a, leaderAddress: "a:1",
            history: history, from: 2, truncateTo: 0, chain: 11, end: 1, committed: 1, windowByteCount: 0, heartbeatInterval: 0,
            retryAfter: 0, features: [], via: [Self.a])
        bench.tell(.upstream(session, .welcome(welcome)))
        bench.tell(.receiving(session))
        func ask(as peer: NodeID, isPreVote: Bool) -> [VoteResponse] {
            let request = VoteRequest(
                clusterID: Bench.cluster, epoch: isPreVote ? 1 : 6, candidate: peer, isPreVote: isPreVote, isAutomatic: true,
                last: position(1))
            return answers(bench.tell(.peer(peer, .voteRequest(request))))
        }
        let d = NodeID(name: "d")
        #expect(ask(as: d, isPreVote: true).map(\.leader) == [Self.a])
        #expect(ask(as: d, isPreVote: false).map(\.isGranted) == [false])
        #expect(ask(as: Self.b, isPreVote: true).map(\.leader) == [nil])
        #expect(ask(as: Self.b, isPreVote: false).isEmpty)
        #expect(answers(bench.tell(.votePersisted(Vote(epoch: 6, leader: Self.b)))).map(\.isGranted) == [true])
    }

    @Test func aLeaderTransfersAtShutdownOnlyIfTheRestCanCommit() {
        var bench = Bench.leader(of: ["a", "b", "c"])
        bench.attach("b", session: 1)
        bench.acknowledge(1, durable: 1)
        #expect(bench.node.transferTargetAtShutdown == nil)
        bench.tell(.appended(end: 2, byteCount: 200))
        bench.tell(.durable(2, generation: 0))
        bench.attach("c", session: 2)
        bench.acknowledge(2, durable: 2)
        #expect(bench.node.transferTargetAtShutdown == Self.c)
    }

    /// The operator has vouched that the others are gone.
    @Test func aForcedLeaderStays() {
        var bench = follower("b")
        bench.tell(.promote(.acceptLoss))
        bench.tell(.coordination(.acquired(4, nil)))
        bench.tell(.votePersisted(Vote(epoch: 4, leader: Self.b)))
        bench.tell(.tick, after: bench.node.setup.options.campaignTimeout)
        #expect(bench.node.role == .leader)
        bench.tell(.epochStartAppended(4, lsn: 2, chain: 12))
        bench.tell(.durable(2, generation: 0))
        for _ in 0..<20 { bench.tell(.tick, after: Self.second) }
        #expect(bench.node.role == .leader)
    }

    @Test func aLeaderWithoutAMajorityStepsDown() {
        var bench = Bench.leader(of: ["a", "b", "c"])
        bench.attach("b", session: 1)
        bench.acknowledge(1, durable: 1)
        for _ in 0..<20 {
            bench.tell(.tick, after: Self.second)
            bench.acknowledge(1, durable: 1)
        }
        #expect(bench.node.role == .leader)
        #expect(bench.node.leaseEnd == bench.now + 3 * Self.second / 2)
        for _ in 0..<3 { bench.tell(.tick, after: Self.second) }
        #expect(bench.node.role == .leader)
        bench.tell(.tick, after: Self.second / 2)
        #expect(bench.node.role == .fenced)
    }
}
