import NexaDocumentModel
import NexaStorage
import NexaTable

/// Group prefetching for point reads. A lookup has two CPU cache misses, about 200 ns in all, and
/// three times as many in a table. Prefetching a burst of requests overlaps their misses.
package final class Prefetcher {
    /// The size of a group. A processor has about a dozen loads in flight.
    package static let countMax = 16

    private struct Read {
        let collectionID: UInt32
        let key: UnsafeRawBufferPointer
        let hash: UInt64
        /// The document's block, if it is in a table.
        var block: ExpectedBlock?
    }

    private let reader: Reader
    private let reads: UnsafeMutablePointer<Read> = .allocate(capacity: countMax)
    private var count = 0
    private let keyMemory: UnsafeMutableRawPointer = .allocate(
        byteCount: Collection.prefixByteCount + NameRules.keyByteCountMax, alignment: 16)

    init(_ reader: Reader) { self.reader = reader }

    deinit {
        reads.deallocate()
        keyMemory.deallocate()
    }

    /// Adds a key to the group, unless that is full. `key` must stay valid until `prefetch`.
    package func add(_ collectionID: UInt32, key: UnsafeRawBufferPointer) {
        guard count < Self.countMax, NameRules.isValidKey(key) else { return }
        let hash = DocumentWorker.hash(DocumentWorker.engineKey(collectionID, key, in: keyMemory))
        (reads + count).initialize(to: Read(collectionID: collectionID, key: key, hash: hash))
        count += 1
    }

    /// Prefetches the documents of the group, and empties it.
    package func prefetch() {
        let group = UnsafeMutableBufferPointer(start: reads, count: count)
        count = 0
        // A single read has nothing to overlap with.
        guard group.count > 1 else { return }
        for read in group { reader.prefetch(hash: read.hash) }
        var areInTables = false
        for index in group.indices where !reader.prefetchEntry(hash: group[index].hash) {
            let read = group[index]
            let engineKey = DocumentWorker.engineKey(read.collectionID, read.key, in: keyMemory)
            group[index].block = reader.expectBlock(engineKey, hash: read.hash)
            areInTables = true
        }
        if areInTables { for read in group { read.block?.prefetch() } }
    }
}
