import NexaDirectory
import NexaDocuments
import NexaSettings
import Testing

private let second: UInt64 = 1_000_000_000

private func entry(_ cluster: String, _ generation: UInt64, _ id: String? = "x", lineage: String? = nil) -> DirectoryEntry {
    DirectoryEntry(cluster: cluster, generation: generation, id: id, lineage: lineage)
}

@Suite struct DirectoryRuleTests {
    private func decide(_ listed: DirectoryEntry?) -> DirectoryRule {
        DirectoryRule.decide(held: entry("a", 1), listed: listed, predecessors: ["old"])
    }

    @Test func anOwnerReplacesOnlyAnEarlierEntryOrItsOwn() {
        #expect(decide(entry("a", 1)) == .serve)
        for listed in [nil, entry("b", 0), entry("a", 0), entry("a", 1, nil), entry("a", 2, "y"), entry("old", 1)] {
            #expect(decide(listed) == .enter)
        }
    }

    @Test func aLaterOwnerWinsEvenIfItHasDroppedTheDatabase() {
        #expect(decide(entry("b", 2)) == .yield && decide(entry("b", 2, "y", lineage: "x")) == .yield)
    }

    @Test func aCopyThatMayBeOutdatedIsWithheld() {
        for listed in [entry("b", 1), entry("a", 2), entry("old", 3)] { #expect(decide(listed) == .withhold) }
    }

    @Test func anotherDatabaseOfTheNameIsAConflict() {
        for listed in [entry("b", 1, "y"), entry("b", 2, "y"), entry("b", 1, nil)] { #expect(decide(listed) == .conflict) }
    }

    @Test func onlyACurrentEntryOfAnotherClusterShowsAMoveUnderAnotherName() {
        #expect(DirectoryRule.hasMoved(entry("a", 2), as: entry("b", 1)))
        for listed in [entry("b", 0), entry("b", 1, "y"), entry("b", 1, nil, lineage: "x"), entry("a", 1), entry("old", 1)] {
            #expect(!DirectoryRule.hasMoved(entry("a", 0), as: listed, predecessors: ["old"]))
        }
    }

    @Test func aNameIsNotHandedToAnOutdatedCopy() {
        #expect(entry("lost", 1).heir(among: [entry("a", 0), entry("b", 1), entry("c", 4, "y")]) == entry("b", 1))
        #expect(entry("lost", 1).heir(among: [entry("a", 0)]) == nil)
        #expect(entry("lost", 1).heir(among: [entry("c", 0, "y")]) == entry("c", 0, "y"))
    }
}

@Suite struct DirectoryGateTests {
    private func serves(_ gate: DirectoryGate, _ held: DirectoryEntry = entry("a", 0)) -> Bool {
        gate.verdict(for: "shop", held: held) == .serve
    }

    @Test(arguments: [false, true]) func onlyAnOrdinaryRestartServesWithoutEtcd(isBehind: Bool) {
        var gate = DirectoryGate(now: 1)
        #expect(!serves(gate) && gate.openUntil == 0)
        gate.failed("down", isBehind: isBehind, startedAt: 2)
        #expect(serves(gate) == !isBehind)
        gate.compared(barred: [:], startedAt: 3)
        #expect(serves(gate) && gate.openUntil > 3)
    }

    @Test func aPausedNodeNeedsARoundThatBeganAfterThePause() {
        var gate = DirectoryGate(now: 0)
        gate.compared(barred: [:], startedAt: 0)
        gate.tick(now: 4 * second)
        #expect(serves(gate) && gate.openUntil < 10 * second)
        gate.tick(now: 14 * second)
        gate.compared(barred: [:], startedAt: 4 * second)
        gate.failed("timed out", isBehind: false, startedAt: 4 * second)
        #expect(!serves(gate))
        gate.compared(barred: [:], startedAt: 15 * second)
        #expect(serves(gate))
    }

    @Test func aBarOutlastsEtcdAndEndsWithALaterGeneration() {
        var gate = DirectoryGate(now: 0)
        gate.compared(barred: ["shop": entry("b", 1)], startedAt: 0)
        gate.failed("down", isBehind: true, startedAt: 1)
        #expect(gate.verdict(for: "shop", held: entry("a", 0)) == .barred(entry("b", 1)) && gate.openUntil == 0)
        #expect(gate.verdict(for: "blog", held: entry("a", 0)) == .serve && serves(gate, entry("a", 2)))
    }

    @Test func aFailedRoundDoesNotAdmitACopy() {
        var gate = DirectoryGate(now: 0)
        gate.refuse("a copy", at: 1)
        gate.failed("a copy", isBehind: false, startedAt: 1)
        #expect(gate.verdict(for: "shop", held: entry("a", 0)) == .refused(reason: "a copy"))
    }
}

@Suite struct DirectoryTrustTests {
    private let joined = DirectoryMembership(
        address: "etcd://one:2379/lab", directoryID: "d", clusterID: "a", era: 0, changeCount: 9, clusters: [:])

    private func trust(_ setting: String = "etcd://one:2379/lab") throws -> DirectoryTrust {
        DirectoryTrust(try #require(CoordinationAddress(parsing: setting)))
    }

    private func head(_ era: UInt64, _ changeCount: UInt64, id: String? = "d") -> DirectoryHead {
        var head = DirectoryHead()
        (head.id, head.position) = (id, DirectoryPosition(era: era, changeCount: changeCount))
        return head
    }

    /// Returns whether `head` is trusted.
    private func read(_ head: DirectoryHead, by trust: inout DirectoryTrust, at seconds: UInt64 = 0, isAlone: Bool = true) -> Bool
    {
        let expected: DirectoryPosition = trust.expect(joined)
        trust.observe(head, expected: expected, now: seconds * second)
        return trust.doubt(head, isAlone: isAlone, now: seconds * second) == nil
    }

    @Test func aLossStaysUntilTheRebuildHasEnded() throws {
        var (trust, rebuilding) = (try trust(), head(1, 12))
        rebuilding.awaited["b"] = .init(version: 1)
        let trusted: [Bool] = [head(0, 8), head(0, 11), rebuilding, head(1, 13), head(1, 12)].map { read($0, by: &trust) }
        #expect(trusted == [false, false, false, true, false])
    }

    @Test func anOvertakenResponseIsNoLoss() throws {
        var trust: DirectoryTrust = try trust()
        let expected: DirectoryPosition = trust.expect(joined)
        _ = read(head(0, 12), by: &trust)
        trust.observe(head(0, 10), expected: expected, now: 0)
        #expect(!trust.hasLostData)
    }

    @Test func otherClustersGetTimeToNoticeALoss() throws {
        var trust: DirectoryTrust = try trust()
        var trusted: [Bool] = [0, 5].map { read(head(0, 9), by: &trust, at: $0, isAlone: false) }
        trust.interrupt()
        trusted += [20, 25].map { read(head(0, 9), by: &trust, at: $0, isAlone: false) }
        #expect(trusted == [false, true, false, true])
    }

    @Test(
        arguments: [
            ("etcd://one:2379/other", "d", true), ("etcd://two:2379/lab", "e", true), ("etcd://two:2379/lab", nil, false),
            ("etcd://one:2379,two:2379/lab", "e", false),
        ] as [(String, String?, Bool)])
    func anotherDirectoryIsToldFromALostOne(setting: String, id: String?, isAnother: Bool) throws {
        var trust: DirectoryTrust = try trust(setting)
        let isTrusted: Bool = read(head(0, id == nil ? 0 : 50, id: id), by: &trust)
        #expect(!isTrusted && (trust.mismatch != nil) == isAnother && trust.hasLostData == !isAnother)
    }
}
