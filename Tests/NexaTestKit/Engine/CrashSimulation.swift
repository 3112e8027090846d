import NexaStorage
import NexaSystem

/// A defect that a test adds between the engine and the disk, to check that the simulation detects it.
package enum PlantedBug: String, CaseIterable, Sendable {
    /// The log reports a sync that did not happen: no fsync before the answer.
    case logSyncLies = "no fsync before the answer"
    /// Names of new files are never made durable.
    case directorySyncLies = "no directory fsync"
    /// Torn log records are accepted as whole.
    case checksumIgnored = "checksum ignored"
    /// The manifest names tables before they are on disk.
    case tableSyncLies = "no fsync of tables"
    /// After a failed sync, the next start only syncs the log again instead of writing it again, and then takes it for durable.
    case failedSyncRetried = "a failed fsync tried again"
    /// The result of a write-back is discarded, and the sync after it succeeds.
    case writeBackErrorDiscarded = "write-back error discarded"
}

/// The crash test for one seed: an engine without threads on a disk in memory, with a random workload and crashes at random
/// moments: between two operations, or between any two calls to the disk, also during recovery. After each crash the engine has
/// to open, with a prefix of the commit order that contains everything it had acknowledged. Then the workload continues.
package struct CrashSimulation {
    package struct Report: Sendable {
        package var crashCount = 0
        package var crashesInsideCallsCount = 0
        package var crashesInRecoveryCount = 0
        package var batchCount = 0
        package var flushCount = 0
        package var compactionCount = 0
        package var reopenCount = 0
        /// Stores that were opened again after a write or sync failed.
        package var failureCount = 0
        /// Flushes and compactions that failed in a write-back and were repeated.
        package var writeBackErrorCount = 0
        /// Batches that were committed but not acknowledged as durable, and that a crash removed.
        package var forgottenBatchCount = 0
        /// Descriptions of broken invariants.
        package var violations: [String] = []

        package init() {}

        package static func += (total: inout Report, part: Report) {
            total.crashCount += part.crashCount
            total.crashesInsideCallsCount += part.crashesInsideCallsCount
            total.crashesInRecoveryCount += part.crashesInRecoveryCount
            total.batchCount += part.batchCount
            total.flushCount += part.flushCount
            total.compactionCount += part.compactionCount
            total.reopenCount += part.reopenCount
            total.failureCount += part.failureCount
            total.writeBackErrorCount += part.writeBackErrorCount
            total.forgottenBatchCount += part.forgottenBatchCount
            total.violations += part.violations
        }
    }

    private static let directory = "/db"

    private let seed: UInt64
    private let bug: PlantedBug?
    private var generator: SeededGenerator
    private var history = CommitHistory()
    /// LSNs of the batches that were committed with durability `disk`.
    private var durableRequests: Set<LSN> = []
    private var disk = CrashFileSystem()
    private var report = Report()

    package init(seed: UInt64, bug: PlantedBug? = nil) {
        self.seed = seed
        self.bug = bug
        generator = SeededGenerator(seed: seed)
        disk.ignoresRewrites = bug == .failedSyncRetried
    }

    /// Runs until `crashCount` crashes have happened, or an invariant is broken.
    package static func run(seed: UInt64, crashCount: Int, bug: PlantedBug? = nil) -> Report {
        var simulation = CrashSimulation(seed: seed, bug: bug)
        while simulation.report.crashCount < crashCount && simulation.report.violations.isEmpty { simulation.live() }
        return simulation.report
    }

    // MARK: - One life, from open to crash

    private mutating func live() {
        guard var engine = open(disk) else { return }
        let crash = PendingCrash(disk: disk, durable: history.lastLSN)
        let files = crash.fileSystem(bug)
        // Opens the store again, through the file system that can crash within a call.
        do {
            try engine.close()
            engine = try Engine.open(directory: Self.directory, fileSystem: files, options: options())
            if generator.chance(0.6) { crash.arm(afterCalls: generator.below(120), keepUnsynced: keep(), seed: generator.next()) }
            for _ in 0..<(5 + generator.below(60)) {
                try step(&engine, files, crash)
                if crash.isTaken { break }
            }
        } catch {
            violate("the engine failed on a healthy disk: \(error)")
            return
        }
        if crash.isTaken { report.crashesInsideCallsCount += 1 }
        let (clone, evidence) = crash.take(engine, keepUnsynced: keep(), seed: generator.next())
        recover(clone, evidence)
    }

    private mutating func step(_ engine: inout Engine, _ files: FaultFileSystem, _ crash: PendingCrash) throws {
        switch generator.below(100) {
        case 0..<60:
            let operations = BatchGenerator().batch(&generator)
            let batch = WriteBatch()
            for operation in operations { batch.add(operation) }
            let durability: Durability = generator.chance(0.7) ? .disk : .os
            // Recorded before the call: a crash within the call may leave the batch on disk.
            history.append(operations)
            if durability == .disk { durableRequests.insert(history.lastLSN) }
            crash.watch(engine, committed: history.lastLSN)
            let lsn = try engine.commit(batch, durability: durability)
            report.batchCount += 1
            if lsn != history.lastLSN { violate("batch \(history.lastLSN) was given LSN \(lsn)") }
        case 60..<80:
            crash.watch(engine, committed: history.lastLSN)
            engine.flushLogInline()
        case 80..<84 where history.lastLSN % 3 == 0:
            crash.watch(engine, committed: history.lastLSN)
            try engine.shrinkLog()
        case 80..<84: engine.stepIdleLog()
        case 84..<86 where bug == nil || bug == .writeBackErrorDiscarded: try failTableWriteBack(engine, files)
        case 84..<90:
            try engine.flush()
            report.flushCount += 1
        case 90..<95 where history.lastLSN % 4 == 0:
            try engine.makeCompaction(from: BatchGenerator().key(Int(history.lastLSN % 20))).run()
            report.compactionCount += 1
        case 90..<95 where history.lastLSN % 4 == 1:
            let maintenance = Maintenance(engine, now: 0)
            while try maintenance.step(now: 60_000_000_000) {}
        case 90..<95: if try engine.stepCompaction() { report.compactionCount += 1 }
        case 95..<97: try failAndReopen(&engine, files, crash)
        default:
            try engine.close()
            engine = try Engine.open(directory: Self.directory, fileSystem: files, options: options())
            crash.watch(engine, committed: history.lastLSN)
            report.reopenCount += 1
        }
    }

    /// The disk refuses the pages of a table. The flush or compaction may fail, and must succeed
    /// when it is repeated; the next crash shows whether a table with lost pages is in use.
    private mutating func failTableWriteBack(_ engine: Engine, _ files: FaultFileSystem) throws {
        files.add(FaultRule(.write, pathSuffix: ".sst", nth: 1 + generator.below(3), effect: .failWriteBack(errno: 5)))
        defer { files.removeLastRule() }
        do {
            try engine.flush()
            _ = try engine.stepCompaction()
        } catch StorageError.io(_, _, 5) {
            report.writeBackErrorCount += 1
            try engine.flush()
            _ = try engine.stepCompaction()
        }
    }

    /// Makes a write or sync fail, of the log or of any file, and opens the store again on the same machine. All acknowledged
    /// batches have to exist. All existing ones count as durable from now on, because readers see them.
    private mutating func failAndReopen(_ engine: inout Engine, _ files: FaultFileSystem, _ crash: PendingCrash) throws {
        guard bug == nil || bug == .failedSyncRetried else { return }
        let operation: FileOperation = generator.chance(0.7) ? .sync : .write
        let hitsLog = generator.chance(0.7)
        files.add(
            FaultRule(
                operation, pathSuffix: hitsLog ? ".wal" : nil, nth: 1 + generator.below(3),
                effect: .short(byteCount: generator.below(600), errno: 5)))
        crash.watch(engine, committed: history.lastLSN)
        engine.flushLogInline()
        engine.stepIdleLog()
        if !hitsLog {
            _ = try? engine.flush()
            _ = try? engine.stepCompaction()
        }
        files.removeRules()
        let acknowledged = engine.acknowledgedLSN
        guard engine.metrics().refusal != nil || generator.chance(0.5) else { return }
        try engine.close()
        engine = try Engine.open(directory: Self.directory, fileSystem: files, options: options())
        report.failureCount += 1
        let recovered = engine.appliedLSN
        if recovered < acknowledged { violate("LSN \(acknowledged) was acknowledged, and a new start finds \(recovered)") }
        if recovered > history.lastLSN { violate("LSN \(recovered) was recovered, and only \(history.lastLSN) were committed") }
        // If the disk crashed meanwhile, `recover` checks the result.
        if crash.isTaken || !report.violations.isEmpty { return }
        history.truncate(to: recovered)
        durableRequests = durableRequests.filter { $0 <= recovered }
        crash.watch(engine, committed: recovered)
        compare(engine)
    }

    private mutating func keep() -> Double { [0, 0, 0.3, 0.7, 1][generator.below(5)] }

    private func options() -> EngineOptions {
        var options = EngineOptions(memoryByteCount: 4 << 20)
        options.memTableByteCount = 64 << 10
        options.logBufferByteCount = 32 << 10
        options.segmentByteCount = 32 << 10
        options.manifestByteCount = 16 << 10
        options.tableByteCount = 4 << 10
        options.baseLevelByteCount = 16 << 10
        options.blockByteCount = 512
        options.levelZeroCompactionDepth = 2
        options.backgroundWork = .manual
        return options
    }

    // MARK: - After a crash

    /// The highest LSN that recovery has to restore.
    private func required(_ evidence: PendingCrash.Evidence) -> LSN {
        if evidence.keepsEverything { return evidence.acknowledged }
        var lsn = evidence.acknowledged
        while lsn > evidence.durable && !durableRequests.contains(lsn) { lsn -= 1 }
        return lsn
    }

    /// Opens the store after a crash, possibly with further crashes during recovery, and compares it with the model.
    private mutating func recover(_ crashed: CrashFileSystem, _ evidence: PendingCrash.Evidence) {
        var evidence = evidence
        report.crashCount += 1
        disk = crashed
        for _ in 0..<generator.below(3) {
            let crash = PendingCrash(disk: disk, durable: 0)
            let keep = keep()
            crash.arm(afterCalls: generator.below(60), keepUnsynced: keep, seed: generator.next())
            _ = try? Engine.open(directory: Self.directory, fileSystem: crash.fileSystem(bug), options: options())
            guard let clone = crash.takeIfTaken() else { continue }
            report.crashCount += 1
            report.crashesInRecoveryCount += 1
            disk = clone
            // After the first crash only the process had ended, so unsynced data was still there. This crash may remove it.
            if keep < 1 { evidence.keepsEverything = false }
        }
        guard let engine = open(disk) else { return }
        let (recovered, required) = (engine.appliedLSN, required(evidence))
        if recovered < required { violate("LSN \(required) was acknowledged, and the log ends at \(recovered)") }
        if recovered > evidence.committed {
            violate("LSN \(recovered) was recovered, and only \(evidence.committed) were committed")
        }
        if report.violations.isEmpty {
            report.forgottenBatchCount += Int(history.lastLSN - recovered)
            history.truncate(to: recovered)
            durableRequests = durableRequests.filter { $0 <= recovered }
            compare(engine)
        }
        do { try engine.close() } catch { violate("closing failed: \(error)") }
    }

    private mutating func open(_ disk: CrashFileSystem) -> Engine? {
        do {
            return try Engine.open(
                directory: Self.directory, fileSystem: bug == .checksumIgnored ? ForgingFileSystem(disk) : disk,
                options: options())
        } catch {
            violate("the store does not open: \(error)")
            return nil
        }
    }

    private mutating func compare(_ engine: Engine) {
        do {
            let found = try engine.contents()
            let expected = history.state(at: history.lastLSN)
            guard found.count == expected.count, zip(found, expected).allSatisfy({ $0.key == $1.key && $0.value == $1.value })
            else {
                violate("the state is not that of LSN \(history.lastLSN): \(found.count) entries, expected \(expected.count)")
                return
            }
        } catch {
            violate("reading failed: \(error)")
        }
    }

    private mutating func violate(_ what: String) {
        report.violations.append("seed \(seed), crash \(report.crashCount): \(what)")
    }
}
