import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaText
import NexaWire
import Synchronization

/// The catalog's object for a full-text index.
///
/// Writers add deltas to the current generation. `freezeDeltas` starts a new generation, so
/// the older ones are immutable and can be folded into segments without latches.
package final class TextIndex: Sendable {
    package let header: IndexHeader
    package let definition: TextIndexDefinition
    let options: TextIndexOptions
    /// Identifies the index's version of the analyzer with the libraries of this process.
    package let fingerprint: UInt64

    private struct Guarded {
        var state: IndexState
        var storedFingerprint: UInt64
        var generation: (number: UInt64, epoch: Epoch)?
        var views: TextViewCache?
        var segmentCount: Int?
    }

    private let lock = NexaLock()
    nonisolated(unsafe) private var guarded: Guarded
    private let written: Atomic<Int> = Atomic(0)
    private let folded: Atomic<Int> = Atomic(0)

    init(_ header: IndexHeader, _ definition: TextIndexDefinition, _ options: TextIndexOptions) {
        self.header = header
        self.definition = definition
        self.options = options
        let analyzer = definition.schema.analyzer
        fingerprint = analyzer.fingerprint &+ UInt64(analyzer.version.rawValue) << 32 &+ options.analyzerRevision
        guarded = Guarded(state: .building, storedFingerprint: fingerprint)
    }

    /// An index that another analyzer has built counts as `building`: the leader rebuilds it.
    package var state: IndexState {
        lock.withLock { guarded.state == .ready && guarded.storedFingerprint != fingerprint ? .building : guarded.state }
    }

    /// The stored segments; nil on a follower.
    var segmentCount: Int? {
        get { lock.withLock { guarded.segmentCount } }
        set { lock.withLock { guarded.segmentCount = newValue } }
    }

    func setState(_ state: IndexState, storedFingerprint: UInt64) {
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

    /// Counts `byteCount` more as folded, up to a total of `limit`. Only for the index's jobs.
    package func noteFolded(_ byteCount: Int, upTo limit: Int) {
        folded.store(min(limit, folded.load(ordering: .relaxed) + min(byteCount, limit)), ordering: .relaxed)
    }

    // MARK: Searches

    var existingViews: TextViewCache? { lock.withLock { guarded.views } }

    func views(_ store: DocumentStore) -> TextViewCache {
        lock.withLock {
            if guarded.views == nil {
                guarded.views = TextViewCache(store.engine, self)
                store.catalog.accessMethods[TextAccessMethod.self].searched.withLock { $0[ObjectIdentifier(self)] = self }
            }
            return guarded.views!
        }
    }

    func removeViews() { _ = lock.withLock { guarded.views.take() } }
}

extension Collection {
    /// The text index, even if its build has failed.
    package var textIndex: TextIndex? {
        for case let index as TextIndex in delegatedIndexes { return index }
        return nil
    }

    /// The text index, for a search. Throws NO_SUCH_INDEX if there is none or its build has failed.
    package func requireTextIndex() throws(DocumentError) -> TextIndex {
        guard let index = textIndex else { throw noTextSchema }
        _ = try index.textSchema()
        return index
    }
}

extension TextIndex: TextSchemaSource {
    package func textSchema() throws(DocumentError) -> TextSchema {
        if case .failed(let reason) = state { throw unusable("could not be built: \(reason)") }
        return definition.schema
    }

    /// The error of a search that cannot use the index.
    package func unusable(_ predicate: String) -> DocumentError {
        DocumentError(
            .noSuchIndex, "Text index '\(definition.name)' \(predicate)", details: [.init("index", .string(definition.name))])
    }

    package var damage: DocumentError {
        DocumentError(.corruption, "Text index '\(definition.name)' is damaged: run `nexadb check`, then drop and recreate it")
    }
}
