import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTable

/// The next few candidates of a search. A document fetch mostly waits for memory, so they are
/// prefetched together. Confined to one thread at a time.
final class CandidateQueue {
    private let prefix: UInt32
    private var keys = ByteArena(capacity: 512)
    private var entries: [(offset: Int, count: Int, score: Double)] = []
    private var position: Int = 0

    init(_ collection: Collection) {
        prefix = collection.id.bigEndian
        entries.reserveCapacity(Prefetcher.countMax)
    }

    var count: Int { entries.count - position }

    /// The engine key is valid until the next `append`.
    var first: (engineKey: UnsafeRawBufferPointer, score: Double)? {
        count == 0 ? nil : (key(at: position), entries[position].score)
    }

    func removeFirst() {
        position += 1
        guard count == 0 else { return }
        keys.removeAll()
        entries.removeAll(keepingCapacity: true)
        position = 0
    }

    func append(_ key: UnsafeRawBufferPointer, score: Double) {
        let offset: Int = withUnsafeBytes(of: prefix) { keys.append($0) }
        _ = keys.append(key)
        entries.append((offset, Collection.prefixByteCount + key.count, score))
    }

    /// The stages are those of `Prefetcher`.
    func prefetch(_ reader: Reader) {
        guard count > 1 else { return }
        let hashes: [UInt64] = entries.indices.map { DocumentWorker.hash(key(at: $0)) }
        for hash: UInt64 in hashes { reader.prefetch(hash: hash) }
        let blocks: [ExpectedBlock?] = hashes.enumerated().map {
            reader.prefetchEntry(hash: $1) ? nil : reader.expectBlock(key(at: $0), hash: $1)
        }
        for block: ExpectedBlock? in blocks { block?.prefetch() }
    }

    private func key(at place: Int) -> UnsafeRawBufferPointer {
        keys.bytes(at: entries[place].offset, count: entries[place].count)
    }
}
