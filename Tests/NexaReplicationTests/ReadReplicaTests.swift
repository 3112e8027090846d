import NexaReplication
import Testing

@Suite struct ReadReplicaTests {
    private func dialedAddresses(_ effects: [NodeEffect]) -> [String] {
        effects.compactMap { if case .connectUpstream(_, let address) = $0 { address } else { nil } }
    }

    /// Fails the connection that was just dialed, and waits for the next attempt.
    private func fail(_ bench: inout Bench) throws -> [String] {
        bench.tell(.closed(try #require(bench.effects.dialed)))
        return dialedAddresses(bench.tell(.tick, after: ReplicationOptions().reconnectDelay))
    }

    /// The follower b accepts the connection that was just dialed, and names a as its leader.
    private func welcomeByFollower(_ bench: inout Bench) throws -> [String] {
        let session = try #require(bench.effects.dialed)
        let welcome = Welcome(
            decision: .stream, clusterID: Bench.cluster, node: NodeID(name: "b"), epoch: 1, leader: NodeID(name: "a"),
            leaderAddress: "a:1", history: EpochHistory(), from: 1, via: [NodeID(name: "a")])
        bench.tell(.upstreamConnected(session))
        return dialedAddresses(bench.tell(.upstream(session, .welcome(welcome))))
    }

    @Test func aReplicaThatStartedBeforeTheElectionTriesTheLeaderOnce() throws {
        var bench = Bench("replica", of: ["a", "b"], follow: "a:1")
        #expect(try fail(&bench) == ["b:1"])
        #expect(try welcomeByFollower(&bench) == ["a:1"])
        #expect(try fail(&bench) == ["b:1"])
        #expect(try welcomeByFollower(&bench).isEmpty)
    }

    @Test(arguments: ["a:1", "b:1"]) func aRelayedReplicaReturnsWhenTheLeadersPortResponds(configured: String) throws {
        var bench = Bench("replica", of: ["a", "b"], follow: configured)
        if configured == "a:1" {
            #expect(try fail(&bench) + welcomeByFollower(&bench) + fail(&bench) == ["b:1", "a:1", "b:1"])
        }
        #expect(try welcomeByFollower(&bench).isEmpty)
        bench.tell(.votePersisted(Vote(epoch: 1, leader: NodeID(name: "a"))))
        let probes = bench.tell(.tick).count { if case .sendPeer(NodeID(name: "a"), _) = $0 { true } else { false } }
        #expect(bench.node.isStreaming && probes == (configured == "a:1" ? 1 : 0))
        #expect(dialedAddresses(bench.tell(.peerConnected(NodeID(name: "a")))) == (configured == "a:1" ? ["a:1"] : []))
    }

    @Test func aReplicaStaysBehindItsConfiguredFollower() throws {
        var bench = Bench("replica", of: ["a", "b"], follow: "b:1")
        #expect(try welcomeByFollower(&bench).isEmpty)
    }
}
