import NexaReplication
import NexaSystem
import Testing

@Suite struct ClusterVersionTests {
    private static let deadAfter: Microseconds = ReplicationOptions().deadAfter

    private func decide(_ presences: [VersionVoice.Presence], setting: ClusterVersion = .latest) -> VersionLimit {
        VersionLimit.decide(setting: setting, others: zip(["b", "c", "d"], presences).map { VersionVoice($0, $1) })
    }

    @Test func theLimitIsTheLowestThatAnyNodeAllows() {
        let (new, old): (VersionVoice.Presence, VersionVoice.Presence) = (
            .connected(allows: .release20), .connected(allows: .release11)
        )
        #expect(decide([]) == VersionLimit(.latest, cause: nil))
        #expect(decide([new, new]) == VersionLimit(.release20, cause: nil))
        #expect(decide([new, old]) == VersionLimit(.release11, cause: .node("c")))
        #expect(decide([new, .absent]) == VersionLimit(.release11, cause: .absent("c")))
        #expect(decide([.awaited, new]) == VersionLimit(.release11, cause: .awaited("b")))
        #expect(decide([new, new], setting: .release11) == VersionLimit(.release11, cause: .setting))
    }

    @Test func theCauseThatLastsLongestIsNamed() {
        #expect(decide([.awaited, .absent, .connected(allows: .release11)]).cause == .node("d"))
        #expect(decide([.awaited, .absent]).cause == .absent("c"))
        #expect(decide([.connected(allows: .release11)], setting: .release11).cause == .setting)
    }

    @discardableResult
    private func greet(
        _ bench: inout Bench, _ name: String, session: UInt64, release: ClusterVersion = .latest,
        setting: ClusterVersion = .latest
    ) -> [NodeEffect] {
        let id = NodeID(name: name)
        var hello = Hello(
            clusterID: Bench.cluster, node: id, name: name, address: "\(name):1", votedEpoch: 0, history: EpochHistory(),
            last: LogPosition(epoch: 0, lsn: 0), chain: 0, durable: 0, committed: 0, slot: name, via: [id], windowByteCount: 0)
        hello.version = release
        hello.versionMax = setting
        return bench.tell(.downstream(SessionID(session), .hello(hello)))
    }

    private func host(_ version: ClusterVersion = .release11) -> NodeEvent {
        var state = HostState()
        state.clusterVersion = version
        return .host(state)
    }

    @Test func aMemberThatIsDownHoldsTheVersion() {
        var bench = Bench.leader(of: ["a", "b", "c"])
        greet(&bench, "b", session: 1)
        #expect(bench.node.versionLimit == VersionLimit(.release11, cause: .awaited("c")))
        bench.tell(host(), after: Self.deadAfter)
        #expect(bench.node.versionLimit == VersionLimit(.release11, cause: .absent("c")))
        greet(&bench, "c", session: 2)
        #expect(bench.node.versionLimit?.version == .release20)
    }

    @Test func aMemberCountsOnlyWhileItIsConnected() {
        var bench = Bench.leader(of: ["a", "b", "c"])
        greet(&bench, "b", session: 1)
        bench.tell(.closed(SessionID(1)))
        greet(&bench, "c", session: 2)
        #expect(bench.node.versionLimit?.version == .release11)
        #expect(greet(&bench, "b", session: 3, release: .release11).stops.isEmpty)
        #expect(bench.node.versionLimit == VersionLimit(.release11, cause: .node("b")))
    }

    @Test func theSettingOfAFollowerHoldsTheVersionButDoesNotLockItOut() {
        var bench = Bench.leader(of: ["a", "b"])
        greet(&bench, "b", session: 1, setting: .release11)
        #expect(bench.node.versionLimit == VersionLimit(.release11, cause: .node("b")))
        bench.tell(.closed(SessionID(1)))
        greet(&bench, "b", session: 2)
        bench.tell(.closed(SessionID(2)))
        #expect(greet(&bench, "b", session: 3, setting: .release11).stops.isEmpty)
        #expect(bench.node.versionLimit?.version == .release20)
    }

    @Test func aReadReplicaHoldsTheVersionUntilItHasBeenGoneForAWhile() {
        var bench = Bench.leader(of: ["a", "b"])
        greet(&bench, "r", session: 1, release: .release11)
        greet(&bench, "b", session: 2)
        #expect(bench.node.versionLimit == VersionLimit(.release11, cause: .node("r")))
        bench.tell(.closed(SessionID(1)))
        bench.tell(host())
        #expect(bench.node.versionLimit == VersionLimit(.release11, cause: .awaited("r")))
        bench.tell(host(), after: Self.deadAfter)
        #expect(bench.node.versionLimit?.version == .release20)
    }

    @Test func aDecisionIsFinalBeforeItsRecordIsWritten() {
        var bench = Bench.leader(of: ["a", "b"])
        greet(&bench, "b", session: 1)
        bench.tell(.closed(SessionID(1)))
        bench.tell(host())
        #expect(greet(&bench, "b", session: 2, release: .release11).stops == [.format])
        #expect(bench.node.versionLimit?.version == .release20)
    }

    /// The leader has failed after its decision. Its successor knows only what its own store has.
    @Test(arguments: [ClusterVersion.release11, .release20]) func aNewLeaderAdmitsWhatItsStoreAllows(stored: ClusterVersion) {
        var bench = Bench.leader(of: ["b", "a", "c"])
        bench.tell(host(stored))
        #expect(greet(&bench, "c", session: 1, release: .release11).stops == (stored == .release11 ? [] : [.format]))
        #expect(bench.node.versionLimit?.version == .release11)
    }

    @Test func anOldFollowerIsDroppedWhenTheStoreIsRaised() {
        var bench = Bench.leader(of: ["a", "b", "c"])
        greet(&bench, "r", session: 1, release: .release11)
        #expect(bench.tell(host(.release11)).stops.isEmpty)
        #expect(bench.tell(host(.release20)).stops == [.format])
    }

    @Test func aPeerBeforeThePreviousReleaseIsRefused() {
        var leader = Bench.leader(of: ["a", "b"])
        #expect(greet(&leader, "b", session: 1, release: .release10).stops == [.format])

        var follower = Bench("b", of: ["a", "b", "c"], follow: "a:1")
        guard let session: SessionID = follower.effects.dialed ?? follower.tell(.tick).dialed else {
            Issue.record("the follower does not dial")
            return
        }
        follower.tell(.upstreamConnected(session))
        let id = NodeID(name: "a")
        var welcome = Welcome(
            decision: .stream, clusterID: Bench.cluster, node: id, epoch: 1, leader: id, history: EpochHistory(), from: 1)
        welcome.version = .release10
        #expect(follower.tell(.upstream(session, .welcome(welcome))).stops == [.format])
    }
}
