// The engine's account of its volume: it measures the available space and remembers what
// `DiskBudget` made of it. A commit costs one atomic subtraction from a credit; the volume is
// measured when that is spent, and once a second.

import NexaSystem
import Synchronization

final class SpaceAccount: Sendable {
    /// Nil: the options ask for none, or the file system does not report its size.
    let budget: DiskBudget?
    let ballast: Ballast
    /// The change log does not reach below the WAL segment with this id.
    let changeLogLow = Atomic<UInt64>(0)
    /// The flush thread is to call `enforceDiskBudget`.
    let needsYield = Atomic<Bool>(false)
    let availableAfterYield = Atomic<UInt64>(.max)

    private let directory: String
    private let fileSystem: any FileSystem
    private let credit = Atomic<Int>(0)
    private let low = Atomic<Bool>(false)
    private let elsewhere = Mutex<String?>(nil)
    private let lastAvailable = Atomic<UInt64>(.max)
    private let yields = Mutex<[SpaceHolder: UInt64]>([:])

    /// `reserveByteCount` as in `EngineOptions`. The caller holds the store's lock.
    init(_ layout: StoreLayout, fileSystem: any FileSystem, reserveByteCount: UInt64?, volumeByteCount: UInt64) {
        directory = layout.directory
        self.fileSystem = fileSystem
        ballast = Ballast(path: layout.ballastPath, fileSystem: fileSystem)
        let automatic = DiskBudget(volumeByteCount: volumeByteCount)
        budget = volumeByteCount == 0 ? nil : reserveByteCount.map { $0 == 0 ? automatic : DiskBudget(reserveByteCount: $0) }
        if budget != nil { ballast.adopt() }
    }

    var isLow: Bool { low.load(ordering: .relaxed) }
    /// As of the last measurement.
    var availableByteCount: UInt64 { lastAvailable.load(ordering: .relaxed) }

    /// See `Engine.refuseGrowth`.
    var shortageElsewhere: String? { elsewhere.withLock { $0 } }

    func noteShortage(elsewhere reason: String?) {
        elsewhere.withLock { $0 = reason }
        if reason != nil { credit.store(0, ordering: .relaxed) }
    }

    /// True if a batch of this size needs no measurement.
    @inline(__always)
    func spend(_ byteCount: Int) -> Bool { budget == nil || credit.subtract(byteCount, ordering: .relaxed).newValue >= 0 }

    /// Returns the available bytes; `.max` if they are unknown. One system call. After a refusal
    /// the state is low already: large batches are refused above the reserve, and might never reach it.
    @discardableResult
    func measure(afterRefusal: Bool = false) -> UInt64 {
        guard let budget else { return .max }
        // A ballast that changes meanwhile is counted twice rather than not at all.
        let before = ballast.byteCount
        let (free, isKnown): (UInt64, Bool) =
            IOErrorLog.attempt("measuring disk space") { () throws(StorageError) in
                let free: UInt64 = try fileSystem.freeByteCount(directory)
                return (free, free > 0 ? true : try fileSystem.volumeByteCount(directory) > 0)
            } ?? (0, false)
        let (sum, overflows) = free.addingReportingOverflow(max(before, ballast.byteCount))
        let available = isKnown && !overflows ? sum : .max
        let isLow = budget.isLow(available: available, wasLow: isLow || afterRefusal)
        lastAvailable.store(available, ordering: .relaxed)
        low.store(isLow, ordering: .relaxed)
        credit.store(isLow || shortageElsewhere != nil ? 0 : Int(budget.sampleByteCount), ordering: .relaxed)
        return available
    }

    var yieldCounts: [SpaceHolder: UInt64] { yields.withLock { $0 } }

    func noteYield(of holder: SpaceHolder) { yields.withLock { $0[holder, default: 0] += 1 } }
}
