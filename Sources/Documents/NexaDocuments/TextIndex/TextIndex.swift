import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaText
import NexaWire
import Synchronization

/// The catalog's object for a full-text index. docs/internals/text-index.md describes the design.
///
/// Writers add deltas to the current generation. `Catalog.freezeDeltas` starts a new generation, so
/// the older ones are immutable and can be folded into segments without latches.
package final class TextIndex: Sendable {
    /// The prefix of all its keys (`TextKey`).
    package let id: UInt32
    package let collectionID: UInt32
    package let definition: TextIndexDefinition
    /// Microseconds since 1970.
    package let createdAt: Int64
    /// Identifies the index's version of the analyzer with the libraries of this process.
    package let fingerprint: UInt64

    private struct Guarded {
        var state: Index.State
        var storedFingerprint: UInt64
        var generation: (number: UInt64, epoch: Epoch)?
        var attachment: (any AnyObject & Sendable)?
    }

    private let lock = NexaLock()
    nonisolated(unsafe) private var guarded: Guarded
    private let written: Atomic<Int> = Atomic(0)
    private let folded: Atomic<Int> = Atomic(0)
    private let useCount: Atomic<Int> = Atomic(0)
    private let lastUse: Atomic<Int64> = Atomic(0)

    init(id: UInt32, collectionID: UInt32, definition: TextIndexDefinition, createdAt: Int64, analyzerRevision: UInt64) {
        self.id = id
        self.collectionID = collectionID
        self.definition = definition
        self.createdAt = createdAt
        let analyzer = definition.schema.analyzer
        fingerprint = analyzer.fingerprint &+ UInt64(analyzer.version.rawValue) << 32 &+ analyzerRevision
        guarded = Guarded(state: .building, storedFingerprint: fingerprint)
    }

    /// An index that another analyzer has built counts as `building`: the leader rebuilds it.
    package var state: Index.State {
        lock.withLock { guarded.state == .ready && guarded.storedFingerprint != fingerprint ? .building : guarded.state }
    }

    /// Whether writers maintain the index. Changes under all key latches.
    package var isKept: Bool { lock.withLock { if case .failed = guarded.state { false } else { true } } }

    func setState(_ state: Index.State, storedFingerprint: UInt64) {
        lock.withLock { (guarded.state, guarded.storedFingerprint) = (state, storedFingerprint) }
    }

    /// Applies the leader's change on a follower.
    func take(_ changed: TextIndex) {
        let other: Guarded = changed.lock.withLock { changed.guarded }
        setState(other.state, storedFingerprint: other.storedFingerprint)
    }

    // MARK: Deltas

    /// The generation that writers add to. It is the next LSN at the time it began, so a new leader
    /// or a restarted node is past all stored generations without reading them.
    func generation(_ engine: Engine, isNew: Bool = false) -> UInt64 {
        let epoch: Epoch = engine.epoch
        return lock.withLock {
            if !isNew, let known = guarded.generation, known.epoch == epoch { return known.number }
            let number: UInt64 = engine.newestLSN + 1
            guarded.generation = (number, epoch)
            return number
        }
    }

    /// Bytes of the deltas that this process has written.
    package var writtenByteCount: Int { written.load(ordering: .relaxed) }
    /// How many of them are not folded yet. An estimate, and 0 on a follower.
    package var backlogByteCount: Int { max(0, writtenByteCount - folded.load(ordering: .relaxed)) }

    func noteWritten(_ byteCount: Int) { written.add(byteCount, ordering: .relaxed) }

    /// Counts `byteCount` more as folded, up to a total of `limit`. Only for the upkeep's thread.
    package func noteFolded(_ byteCount: Int, upTo limit: Int) {
        folded.store(min(limit, folded.load(ordering: .relaxed) + min(byteCount, limit)), ordering: .relaxed)
    }

    // MARK: Searches

    /// What the search module keeps in memory for this index; created by `make` if there is none.
    package func attachment<Value: AnyObject & Sendable>(_ make: () -> Value?) -> Value? {
        lock.withLock {
            if guarded.attachment == nil { guarded.attachment = make() }
            return guarded.attachment.map { unsafeDowncast($0 as AnyObject, to: Value.self) }
        }
    }

    package func removeAttachment() { _ = lock.withLock { guarded.attachment.take() } }

    /// Counts a search that uses the index.
    package func noteUse(at microseconds: Int64) {
        useCount.add(1, ordering: .relaxed)
        lastUse.store(microseconds, ordering: .relaxed)
    }

    /// The searches since this node started, and the time of the last in microseconds since 1970.
    package var uses: (count: Int, last: Int64?) {
        let last: Int64 = lastUse.load(ordering: .relaxed)
        return (useCount.load(ordering: .relaxed), last == 0 ? nil : last)
    }
}

extension Collection {
    /// The text index, for a search. Throws NO_SUCH_INDEX if there is none or its build has failed.
    package func requireTextIndex() throws(DocumentError) -> TextIndex {
        guard let index: TextIndex = textIndex else {
            throw DocumentError(
                .noSuchIndex, "Collection '\(name)' has no text index: create one to search its text",
                details: [.init("collection", .string(name))])
        }
        if case .failed(let reason) = index.state { throw index.unusable("could not be built: \(reason)") }
        return index
    }
}

extension TextIndex {
    /// The error of a search that cannot use the index.
    package func unusable(_ predicate: String) -> DocumentError {
        DocumentError(
            .noSuchIndex, "Text index '\(definition.name)' \(predicate)", details: [.init("index", .string(definition.name))])
    }

    package var damage: DocumentError {
        DocumentError(.corruption, "Text index '\(definition.name)' is damaged: run `nexadb check`, then drop and recreate it")
    }
}
