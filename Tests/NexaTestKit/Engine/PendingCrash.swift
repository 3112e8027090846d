import NexaStorage
import NexaSystem

/// A crash at a chosen call to the disk: it clones the disk at that moment and records the engine's positions. The engine
/// itself continues, and is discarded later. `@unchecked Sendable`: the simulations that use it have one thread.
package final class PendingCrash: @unchecked Sendable {
    /// The engine's positions at the moment of the crash.
    package struct Evidence: Sendable {
        package var committed: LSN = 0
        package var acknowledged: LSN = 0
        package var durable: LSN = 0
        /// Only the process ended, not the machine: everything that was written to the operating system is kept.
        package var keepsEverything = false
    }

    private let disk: CrashFileSystem
    /// The durable position while no engine is watched.
    private let durable: LSN
    private var engine: Engine?
    private var committed: LSN
    private var remaining: Int?
    private var keepUnsynced = 0.0
    private var seed: UInt64 = 0
    private var taken: (CrashFileSystem, Evidence)?

    /// For a disk with a closed store that contains everything up to `durable`.
    package init(disk: CrashFileSystem, durable: LSN) {
        self.disk = disk
        self.durable = durable
        committed = durable
    }

    /// The disk with the defect `bug`, where the crash can happen between calls.
    package func fileSystem(_ bug: PlantedBug?) -> FaultFileSystem {
        let rules: [FaultRule] =
            switch bug {
            case .logSyncLies: [FaultRule(.sync, pathSuffix: ".wal", count: .max, effect: .drop)]
            case .tableSyncLies: [FaultRule(.sync, pathSuffix: ".sst", count: .max, effect: .drop)]
            case .directorySyncLies: [FaultRule(.syncDirectory, count: .max, effect: .drop)]
            case .writeBackErrorDiscarded: [FaultRule(.writeBack, count: .max, effect: .discardError)]
            case .checksumIgnored, .failedSyncRetried, nil: []
            }
        let base: any FileSystem = bug == .checksumIgnored ? ForgingFileSystem(disk) : disk
        return FaultFileSystem(base, rules: rules) { [self] _, _, _ in tick() }
    }

    /// Sets the engine whose positions are recorded, and the last committed LSN.
    package func watch(_ engine: Engine, committed: LSN) {
        self.engine = engine
        self.committed = committed
    }

    package func arm(afterCalls: Int, keepUnsynced: Double, seed: UInt64) {
        remaining = afterCalls
        self.keepUnsynced = keepUnsynced
        self.seed = seed
    }

    package var isTaken: Bool { taken != nil }

    /// The clone of the disk from the planned crash if that has happened, otherwise from a crash now.
    package func take(_ engine: Engine, keepUnsynced: Double, seed: UInt64) -> (CrashFileSystem, Evidence) {
        defer { self.engine = nil }
        if let taken { return taken }
        self.engine = engine
        remaining = nil
        self.keepUnsynced = keepUnsynced
        self.seed = seed
        return snapshot()
    }

    package func takeIfTaken() -> CrashFileSystem? { taken?.0 }

    private func tick() {
        guard taken == nil, let count = remaining else { return }
        if count > 0 {
            remaining = count - 1
        } else {
            taken = snapshot()
        }
    }

    private func snapshot() -> (CrashFileSystem, Evidence) {
        var evidence = Evidence()
        evidence.committed = committed
        evidence.acknowledged = engine?.acknowledgedLSN ?? durable
        evidence.durable = engine?.durableLSN ?? durable
        evidence.keepsEverything = keepUnsynced == 1
        return (disk.crashClone(keepUnsynced: keepUnsynced, seed: seed), evidence)
    }
}
