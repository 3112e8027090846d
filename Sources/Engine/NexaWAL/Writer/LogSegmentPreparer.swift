import NexaSystem
import Synchronization

/// Makes the file of the next segment ready before the log thread needs it: its name is durable, and its bytes are allocated. Old
/// segments are renamed and used again: what they still hold cannot pass for records of the new segment, because every checksum
/// is seeded with the segment's id.
///
/// In a part of a file that was written before, the fdatasync of a commit has no metadata to write. So a new file is filled with
/// zeros until the log needs it. While the log is written this is done slowly: a sync takes several times as long during such a
/// write, and only a little longer than usual in a part that is not filled.
/// Bulk writes gain little from zeros that double their bytes, so only the start of a file is filled
/// unless most recent syncs were small.
///
/// `LogDemand` decides the size of the next segment and the number of spare ones.
///
/// A file is *prepared* until its header block is written; recovery tells the two apart and never reads a prepared one.
/// `@unchecked Sendable`: the condition's lock guards all state.
package final class LogSegmentPreparer: @unchecked Sendable {
    /// Zeros that are written at a time.
    private static let pieceByteCount: UInt64 = 256 << 10
    /// Time between two pieces while the log is written.
    private static let restNanoseconds: UInt64 = 50_000_000
    private static let smallSyncLeadMin = 32

    private let directory: String
    private let fileSystem: any FileSystem
    private let options: LogOptions
    private let condition = NexaCondition()
    /// Retired segments that wait for their next use.
    private var spares: [(path: String, byteCount: UInt64)] = []
    private var demand: LogDemand
    private let writtenByteCount = Atomic<UInt64>(0)
    private var wanted: (id: UInt64, byteCount: UInt64)?
    /// The file of the next segment is being created or removed.
    private var isBusy = false
    /// A piece of the file in `ready` is being filled.
    private var isFilling = false
    private let syncCount = Atomic<Int>(0)
    /// By how many the small syncs have lately outnumbered the bulk ones. Only the WAL writer stores
    /// this and `syncedByteCount`.
    private let smallSyncLead = Atomic(0)
    private let syncedByteCount = Atomic<UInt64>(0)
    private var ready: (id: UInt64, byteCount: UInt64, result: Result<any File, StorageError>)?
    /// A prepared file whose write-back or sync has failed. It must be removed, not used: the error
    /// is not reported again.
    private var failedPath: String?
    private var isStopped = false
    private var thread: NexaThread?

    init(directory: String, fileSystem: any FileSystem, options: LogOptions) {
        self.directory = directory
        self.fileSystem = fileSystem
        self.options = options
        demand = LogDemand(segmentByteCountMax: UInt64(options.segmentByteCount))
    }

    /// Under the lock.
    private var target: LogDemand.Target { demand.target(total: writtenByteCount.load(ordering: .relaxed)) }

    /// The target of an idle log.
    package var smallestTarget: LogDemand.Target { condition.withLock { demand.smallest } }

    /// Bytes of the spare segments and of the prepared one.
    package var spareByteCount: UInt64 { condition.withLock { spares.reduce(ready?.byteCount ?? 0) { $0 + $1.byteCount } } }

    /// The log has written so many bytes in all.
    func noteWritten(total: UInt64) { writtenByteCount.store(total, ordering: .relaxed) }

    /// To be called once a second. Returns the target; nil while too little is known to shrink the log.
    package func sampleDemand() -> LogDemand.Target? {
        condition.withLock {
            demand.sample(total: writtenByteCount.load(ordering: .relaxed))
            return demand.isSettled ? target : nil
        }
    }

    /// How far a segment is written before the next one is requested. Every start begins a segment: without this delay a node that
    /// is started again and again would take a whole segment each time, and its first syncs would wait for the zeros.
    var requestOffset: UInt64 { UInt64(min(options.segmentByteCount, options.starterByteCount) / 4) }

    /// Has the thread prepare this segment's file; returns at once.
    func request(_ id: UInt64) {
        guard options.preparesInBackground else { return }
        condition.withLock {
            guard !isStopped else { return }
            wanted = (id, target.segmentByteCount)
            if thread == nil { thread = NexaThread(name: "nexa-log-prep") { [weak self] in self?.run() } }
            condition.broadcast()
        }
    }

    /// The prepared file of this segment. Waits for the thread if that is preparing it; otherwise prepares it on the calling
    /// thread, also when the thread has failed: that may be long ago, and the disk may have room by now.
    func take(_ id: UInt64) throws(StorageError) -> any File {
        let prepared: Result<any File, StorageError>? = condition.withLock {
            if wanted?.id == id { wanted = nil }
            while isBusy { condition.wait() }
            let result = ready?.id == id ? ready?.result : nil
            // No further piece begins.
            ready = nil
            while isFilling { condition.wait() }
            return failedPath == nil ? result : nil
        }
        if case .success(let file) = prepared { return file }
        let byteCount = UInt64(min(options.segmentByteCount, options.starterByteCount))
        return try makingRoom { () throws(StorageError) in try prepare(id, byteCount: byteCount) }
    }

    /// Repeats an allocation that found no space if `LogOptions.makeRoom` frees some.
    func makingRoom<Value>(_ allocate: () throws(StorageError) -> Value) throws(StorageError) -> Value {
        do {
            return try allocate()
        } catch {
            guard error.isOutOfSpace, options.makeRoom() else { throw error }
            return try allocate()
        }
    }

    /// Takes over a file that the log does not need any more.
    func offer(_ path: String) throws(StorageError) {
        guard try fileSystem.exists(path) else { return }
        let byteCount: UInt64 = try fileSystem.byteCount(of: path)
        let isKept: Bool = condition.withLock {
            if spares.contains(where: { $0.path == path }) { return true }
            let target: LogDemand.Target = target
            guard spares.count < target.spareCount, fits(byteCount, target), !isStopped else { return false }
            spares.append((path, byteCount))
            return true
        }
        if !isKept { try fileSystem.removeLarge(path) }
    }

    private func fits(_ byteCount: UInt64, _ target: LogDemand.Target) -> Bool {
        byteCount >= target.segmentByteCount && byteCount <= 2 * target.segmentByteCount
    }

    /// Removes the spare segments beyond `target`. One that cannot be removed is retired again at the next start.
    /// False: there was none.
    @discardableResult
    package func removeSpares(beyond target: LogDemand.Target) -> Bool {
        let paths: [String] = condition.withLock {
            let all: [String] = spares.map(\.path)
            spares = Array(spares.filter { fits($0.byteCount, target) }.prefix(target.spareCount))
            return all.filter { path in !spares.contains { $0.path == path } }
        }
        for path in paths { fileSystem.removeOrLog(path, isLarge: true) }
        return !paths.isEmpty
    }

    /// Replaces a prepared file that is too large for `target`. False: there is none.
    package func replacePrepared(largerThan target: LogDemand.Target) -> Bool {
        let prepared: (any File)? = condition.withLock {
            while isBusy { condition.wait() }
            if let id = wanted?.id { wanted = (id, target.segmentByteCount) }
            guard let old = ready, case .success(let file) = old.result, old.byteCount > 2 * target.segmentByteCount else {
                return nil
            }
            // All at once: a `take` from now on cancels the request, and waits until the file is gone.
            (ready, wanted, isBusy) = (nil, (old.id, target.segmentByteCount), true)
            while isFilling { condition.wait() }
            return file
        }
        guard let prepared else { return false }
        prepared.closeOrLog()
        // What is left after a failure is a shorter prepared file, which is used again.
        fileSystem.removeOrLog(prepared.path, isLarge: true)
        condition.withLock {
            isBusy = false
            condition.broadcast()
        }
        return true
    }

    /// Ends the thread; a file that it has made stays on disk for the next start.
    package func stop() {
        let thread = condition.withLock {
            isStopped = true
            wanted = nil
            condition.broadcast()
            defer { self.thread = nil }
            return self.thread
        }
        thread?.join()
        condition.withLock {
            if case .success(let file) = ready?.result { file.closeOrLog() }
            ready = nil
        }
        IOErrorLog.attempt("removing a file", removeFailed)
    }

    private func run() {
        while true {
            let next: (id: UInt64, byteCount: UInt64)? = condition.withLock {
                while (wanted == nil || isBusy) && !isStopped { condition.wait() }
                guard !isStopped else { return nil }
                isBusy = true
                return wanted.take()
            }
            guard let (id, byteCount) = next else { return }
            var isNew = false
            let result = Result { () throws(StorageError) in
                try prepare(id, byteCount: byteCount, isNew: &isNew)
            }
            // After an error `take` prepares the file again.
            let fileByteCount: UInt64 =
                IOErrorLog.attempt("preparing a WAL segment") { () throws(StorageError) in try result.get().byteCount() } ?? 0
            condition.withLock {
                ready = (id, fileByteCount, result)
                isBusy = false
                condition.broadcast()
            }
            if isNew, case .success(let file) = result { fill(file, of: id, upTo: byteCount) }
        }
    }

    /// The log was synced.
    func noteSync() {
        syncCount.add(1, ordering: .relaxed)
        let total = writtenByteCount.load(ordering: .relaxed)
        let isBulk = total &- syncedByteCount.load(ordering: .relaxed) >= LogOptions.bulkByteCount
        let lead = smallSyncLead.load(ordering: .relaxed) + (isBulk ? -1 : 1)
        smallSyncLead.store(min(max(lead, 0), 2 * Self.smallSyncLeadMin), ordering: .relaxed)
        syncedByteCount.store(total, ordering: .relaxed)
    }

    /// Writes zeros until the file is full of them or taken.
    private func fill(_ file: any File, of id: UInt64, upTo end: UInt64) {
        var seen = syncCount.load(ordering: .relaxed)
        var offset: UInt64 = 0
        while offset < end {
            let goesOn = condition.withLock {
                while offset >= options.starterByteCount, smallSyncLead.load(ordering: .relaxed) < Self.smallSyncLeadMin,
                    ready?.id == id, !isStopped
                {
                    _ = condition.wait(nanoseconds: 10 * Self.restNanoseconds)
                }
                let count = syncCount.load(ordering: .relaxed)
                if count != seen, ready?.id == id, !isStopped { _ = condition.wait(nanoseconds: Self.restNanoseconds) }
                seen = count
                isFilling = ready?.id == id && !isStopped
                return isFilling
            }
            guard goesOn else { return }
            let piece = offset..<min(offset + Self.pieceByteCount, end)
            let isWritten =
                IOErrorLog.attempt("preparing a WAL segment") { () throws(StorageError) in try file.writeZeros(piece) } != nil
            condition.withLock {
                if !isWritten { failedPath = file.path }
                isFilling = false
                condition.broadcast()
            }
            guard isWritten else { return }
            offset = piece.upperBound
        }
    }

    private func prepare(_ id: UInt64, byteCount: UInt64) throws(StorageError) -> any File {
        var isNew = false
        return try prepare(id, byteCount: byteCount, isNew: &isNew)
    }

    private func prepare(_ id: UInt64, byteCount: UInt64, isNew: inout Bool) throws(StorageError) -> any File {
        let path = Path.join(directory, LogFileName.segment(id))
        try removeFailed()
        // A crash can leave a prepared file behind; it is as good as a new one.
        let isLeftOver: Bool = try fileSystem.exists(path)
        if !isLeftOver, let spare = condition.withLock({ spares.popLast() }) {
            try fileSystem.rename(spare.path, to: path)
        }
        isNew = try !fileSystem.exists(path)
        let file = try fileSystem.open(path, isNew ? .createNew : .readWrite)
        do {
            try file.preallocate(byteCount)
            try file.sync()
            try fileSystem.syncDirectory(directory)
        } catch {
            file.closeOrLog()
            // Removed at once, because a full disk needs the space. A file that was left over stays:
            // it may be a segment that another process has begun.
            if !isLeftOver {
                condition.withLock { failedPath = path }
                IOErrorLog.attempt("removing a file", removeFailed)
            }
            throw error
        }
        return file
    }

    private func removeFailed() throws(StorageError) {
        guard let path = condition.withLock({ failedPath }) else { return }
        if try fileSystem.exists(path) { try fileSystem.remove(path) }
        condition.withLock { failedPath = nil }
    }
}
