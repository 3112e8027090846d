import NexaReplication
import NexaSystem
import Testing

@Suite struct GrayFailureTests {
    @Test func aFullLeaderTriesEachSuccessorOnce() {
        var bench = Bench.leader(of: ["a", "b", "c", "d", "e"])
        var followers: [UInt64: String] = [1: "b", 2: "c", 3: "d", 4: "e"]
        for (session, name) in followers.sorted(by: { $0.key < $1.key }) {
            bench.attach(name, session: session)
            for case .topology(var response) in bench.effects.messages {
                response.nodes = []
                bench.tell(.downstream(SessionID(session), .topology(response)))
            }
        }
        var host = HostState()
        host.isLowOnSpace = true
        /// Lets the transfer time out, if one begins, and returns its target.
        func failTransfer() -> NodeID? {
            func acknowledge() {
                var ack = Ack(epoch: 1, written: 1, durable: 1, applied: 1, sentAt: bench.now, echo: 0, isNewcomer: false)
                ack.synced = 1
                for session in followers.keys.sorted() { bench.tell(.downstream(SessionID(session), .ack(ack))) }
            }
            acknowledge()
            guard bench.tell(.host(host)).gates == [.parked],
                case .switchover(let request) = bench.tell(.writesParked(end: 1)).messages.last
            else { return nil }
            for _ in 0..<11 {
                bench.tell(.tick, after: ReplicationOptions().deadAfter / 10)
                acknowledge()
            }
            return request.target
        }

        let first = failTransfer()
        #expect(first != nil)
        #expect(failTransfer() == nil)
        for (session, name) in followers where NodeID(name: name) == first {
            followers[session] = nil
            bench.tell(.closed(SessionID(session)))
        }
        let second = failTransfer()
        #expect(second != nil && second != first)
    }

    @Test func aHalfOpenConnectionDoesNotHideAMemberBehindASilentRelay() {
        var bench = Bench.leader(of: ["a", "b", "c"])
        bench.attach("c", session: 1)
        bench.attach("b", session: 2)
        var ack = Ack(epoch: 1, written: 1, durable: 1, applied: 1, sentAt: bench.now, echo: 0, isNewcomer: false)
        ack.downstream = [Ack.Downstream(node: NodeID(name: "c"), durable: 1)]
        bench.tell(.downstream(SessionID(2), .ack(ack)))
        let announced = bench.tell(.tick, after: 3 * ReplicationOptions().heartbeatInterval).compactMap {
            if case .sendPeer(let peer, .promoted) = $0 { peer } else { nil }
        }
        #expect(announced == [NodeID(name: "c")])
    }

    /// With only the durable end, a follower that knows of later commits would take them for lost.
    @Test func aSnapshotWelcomeCoversTheRecordsThatTheLeaderIsSyncing() {
        var bench = Bench.leader(of: ["a", "b", "c"])
        bench.tell(.appended(end: 9, byteCount: 200))
        let hello = Hello(
            clusterID: Bench.cluster, node: NodeID(name: "b"), name: "b", address: "b:1", votedEpoch: 0, history: EpochHistory(),
            last: LogPosition(epoch: 0, lsn: 0), chain: 0, durable: 0, committed: 0, slot: "b", want: .snapshot,
            features: [], via: [NodeID(name: "b")], windowByteCount: 0)
        let welcomes: [Welcome] = bench.tell(.downstream(SessionID(1), .hello(hello))).messages.compactMap {
            if case .welcome(let welcome) = $0 { welcome } else { nil }
        }
        #expect(welcomes.first?.decision == .snapshot)
        #expect(welcomes.first?.end == 9)
    }

    @Test(arguments: [Standing.newcomer, .member]) func aVoterThatDoesNotCampaignFindsADetour(standing: Standing) throws {
        let (leader, peer) = (NodeID(name: "a"), NodeID(name: "b"))
        var options = ReplicationOptions()
        if standing == .member { options.failover = .noCandidate }
        let state = DurableState(clusterID: Bench.cluster, vote: Vote(epoch: 1, leader: leader, standing: standing))
        var bench = Bench("c", of: ["a", "b", "c"], follow: "a:1", state: state, options: options)
        let session = try #require(bench.effects.dialed)
        bench.tell(.upstreamConnected(session))
        let welcome = Welcome(
            decision: .stream, clusterID: Bench.cluster, node: leader, epoch: 1, leader: leader, leaderAddress: "a:1",
            history: EpochHistory(), from: 1)
        bench.tell(.upstream(session, .welcome(welcome)))

        let probed = bench.tell(.tick, after: 2 * options.electionTimeout).compactMap {
            if case .sendPeer(let peer, .voteRequest) = $0 { peer } else { nil }
        }
        #expect(probed == [peer])
        var response = bench.reply(of: "b", epoch: 1, isGranted: false, isPreVote: true)
        (response.leader, response.leaderEpoch) = (leader, 1)
        let dialed = bench.tell(.peer(peer, .voteResponse(response))).compactMap {
            if case .connectUpstream(_, let address) = $0 { address } else { nil }
        }
        #expect(dialed == ["b:1"])
    }

    @Test(arguments: ["a", "b"]) func onlyTheWelcomeOfTheLeaderItselfShowsThatItIsAlive(upstream: String) throws {
        let (leader, peer) = (NodeID(name: "a"), NodeID(name: "b"))
        let state = DurableState(clusterID: Bench.cluster, vote: Vote(epoch: 1, leader: leader, standing: .member))
        var bench = Bench("c", of: ["a", "b", "c"], follow: "\(upstream):1", state: state)
        let session = try #require(bench.effects.dialed)
        bench.tell(.upstreamConnected(session), after: 10_000_000)
        let welcome = Welcome(
            decision: .stream, clusterID: Bench.cluster, node: NodeID(name: upstream), epoch: 1, leader: leader,
            leaderAddress: "a:1", history: EpochHistory(), from: 1, via: upstream == "a" ? [] : [leader])
        #expect(bench.tell(.upstream(session, .welcome(welcome))).acks.count == 1)

        let request = VoteRequest(clusterID: Bench.cluster, epoch: 1, candidate: peer, isPreVote: true)
        let responses = bench.tell(.peer(peer, .voteRequest(request))).messages.compactMap {
            if case .voteResponse(let response) = $0 { response } else { nil }
        }
        #expect(responses.map(\.leader) == [upstream == "a" ? leader : nil])
    }
}
