import NexaSystem
import Synchronization

/// Counts the waits for a disk that executes a batch of reads in parallel: one for each single read,
/// and one for each batch. Batches complete in reverse order. Faults are injected through `base`.
package final class RoundCountingFileSystem: FileSystem {
    package let base: FaultFileSystem
    private let savedCount: Atomic<Int> = Atomic(0)

    package init(_ disk: any FileSystem) { base = FaultFileSystem(disk) }

    package var readCount: Int { base.count(of: .read) }
    package var roundCount: Int { readCount - savedCount.load(ordering: .relaxed) }

    package func read(_ reads: [FileRead], completion: (Int, Bool) -> Void) {
        precondition((1...FileRead.batchCountMax).contains(reads.count))
        savedCount.add(reads.count - 1, ordering: .relaxed)
        for (place, read) in reads.enumerated().reversed() {
            completion(place, (try? read.file.read(into: read.buffer, at: read.offset)) == read.buffer.count)
        }
    }

    package func open(_ path: String, _ mode: OpenMode) throws(StorageError) -> any File { try base.open(path, mode) }
    package func rename(_ from: String, to: String) throws(StorageError) { try base.rename(from, to: to) }
    package func remove(_ path: String) throws(StorageError) { try base.remove(path) }
    package func removeDirectory(_ path: String) throws(StorageError) { try base.removeDirectory(path) }
    package func link(_ existing: String, to: String) throws(StorageError) { try base.link(existing, to: to) }
    package func createDirectory(_ path: String) throws(StorageError) { try base.createDirectory(path) }
    package func list(_ directory: String) throws(StorageError) -> [String] { try base.list(directory) }
    package func exists(_ path: String) throws(StorageError) -> Bool { try base.exists(path) }
    package func identity(of path: String) throws(StorageError) -> FileIdentity { try base.identity(of: path) }
    package func byteCount(of path: String) throws(StorageError) -> UInt64 { try base.byteCount(of: path) }
    package func syncDirectory(_ path: String) throws(StorageError) { try base.syncDirectory(path) }
    package func lockFile(_ path: String) throws(StorageError) -> any FileLock { try base.lockFile(path) }
    package func freeByteCount(_ directory: String) throws(StorageError) -> UInt64 { try base.freeByteCount(directory) }
}
