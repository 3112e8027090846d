import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem

/// The engine's keys of documents that are looked up next. Confined to one thread at a time.
package struct DocumentKeys: ~Copyable {
    private static var byteCountMax: Int { 32 << 10 }

    private var arena = ByteArena(capacity: 256)
    private var ranges: ContiguousArray<Range<Int>> = []

    package init() {}

    package var count: Int { ranges.count }
    /// One batch of reads takes no more.
    package var isFull: Bool { count >= BlockBatch.countMax || arena.byteCount >= Self.byteCountMax }

    /// Valid until the keys change.
    package subscript(place: Int) -> UnsafeRawBufferPointer {
        arena.bytes(at: ranges[place].lowerBound, count: ranges[place].count)
    }

    mutating func reserveCapacity(_ count: Int) { ranges.reserveCapacity(count) }

    package mutating func append(_ key: UnsafeRawBufferPointer, in collectionID: UInt32) {
        let start: Int = arena.append(count: Collection.prefixByteCount) {
            $0.storeBytes(of: collectionID.bigEndian, as: UInt32.self)
        }
        _ = arena.append(key)
        ranges.append(start..<arena.byteCount)
    }

    package mutating func removeAll() {
        arena.removeAll()
        ranges.removeAll(keepingCapacity: true)
    }

    /// Reads the blocks of the documents into the cache, in parallel. Waits for the disk.
    package func load(into engine: Engine, at lsn: LSN = .max) {
        engine.loadBlocks(count, at: lsn) { self[$0] }
    }
}
