import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTable

/// The next few candidates of a search. A document fetch mostly waits for memory, so they are
/// looked up together. Confined to one thread at a time.
final class CandidateQueue {
    private let prefix: UInt32
    private var keys = ByteArena(capacity: 512)
    private var entries: [(offset: Int, count: Int, score: Double)] = []
    private var position: Int = 0
    private var documents = MultiGet()

    init(_ collection: Collection) {
        prefix = collection.id.bigEndian
        entries.reserveCapacity(MultiGet.countMax)
    }

    var count: Int { entries.count - position }

    /// The engine key is valid until the next `append`.
    var first: (engineKey: UnsafeRawBufferPointer, score: Double)? {
        count == 0 ? nil : (key(at: position), entries[position].score)
    }

    func removeFirst() {
        position += 1
        guard count == 0 else { return }
        release()
        keys.removeAll()
        entries.removeAll(keepingCapacity: true)
        position = 0
    }

    func append(_ key: UnsafeRawBufferPointer, score: Double) {
        let offset: Int = withUnsafeBytes(of: prefix) { keys.append($0) }
        _ = keys.append(key)
        entries.append((offset, Collection.prefixByteCount + key.count, score))
    }

    func lookUp(in engine: Engine, at snapshot: Snapshot) {
        guard count > 1, snapshot.transaction == nil else { return }
        documents.lookUp(entries.count, in: engine, at: snapshot.lsn, key: key(at:))
    }

    /// That of `first`, if `lookUp` has found it; valid until `removeFirst` or `release`.
    var firstDocument: DocumentView? {
        guard position < documents.count, case .value(let stored) = documents[position] else { return nil }
        return DocumentView(key: DocumentWorker.documentKey(key(at: position)), value: stored.bytes, lsn: stored.lsn)
    }

    /// Releases the engine's memory.
    func release() { documents.removeAll() }

    private func key(at place: Int) -> UnsafeRawBufferPointer {
        keys.bytes(at: entries[place].offset, count: entries[place].count)
    }
}
