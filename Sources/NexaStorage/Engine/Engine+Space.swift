// Recovery from a full disk. A WAL failure is permanent for an open engine, whatever its cause. But
// space can be freed, and the store can then be reopened without an operator.

import Glibc
import NexaSystem
import Synchronization

extension Engine {
    /// Whether a write to the WAL, or to another file that the node depends on, ran out of space.
    package var isDiskFull: Bool { log.isDiskFull.load(ordering: .relaxed) }

    /// Whether writes that add data are refused for lack of space. Takes no lock and does no I/O.
    package var isLowOnSpace: Bool { isDiskFull }

    /// The error of the last flush, if it failed. Writes are refused with it once the memtables are
    /// full.
    package var flushFailure: StorageError? { background.lastFlushFailure }

    /// Sets `isDiskFull` on an out-of-space error. For files that the engine does not write itself.
    package func noteFailure(_ error: any Error) {
        if (error as? StorageError)?.isOutOfSpace == true { log.isDiskFull.store(true, ordering: .relaxed) }
    }

    /// The bytes that a restart may write before it serves requests: a WAL segment, a manifest, and
    /// a table for each immutable memtable.
    package var startByteCount: UInt64 {
        16 << 20 + views.load().view.memTables.dropFirst().reduce(0) { $0 + UInt64($1.table.byteCount) }
    }

    /// Whether `byteCount` bytes can be written now. Preallocates a temporary file, because the
    /// free space that the file system reports ignores quotas.
    package func canAllocate(_ byteCount: UInt64) -> Bool {
        guard fileSystem.freeByteCount(layout.directory) >= byteCount else { return false }
        let path = layout.spaceProbePath
        try? fileSystem.remove(path)
        defer { try? fileSystem.remove(path) }
        do throws(StorageError) {
            let file = try fileSystem.open(path, .createNew)
            defer { file.close() }
            try file.preallocate(byteCount)
            return true
        } catch {
            return false
        }
    }
}

extension StorageError {
    /// The disk is full or the quota is exceeded.
    var isOutOfSpace: Bool {
        if case .io(_, _, let number) = self { return number == ENOSPC || number == EDQUOT }
        return false
    }
}
