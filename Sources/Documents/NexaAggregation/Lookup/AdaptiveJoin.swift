import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

/// The documents of a collection that match a filter with parameters, for one outer row after the
/// other: by a point read if the row determines `_id`, or else by a planned search or a hash join,
/// as `JoinCosts` chooses. Every method evaluates the whole filter, so all find the same documents.
final class AdaptiveJoin: RowSource {
    private enum Method {
        case undecided, building, search, probe, done
    }

    /// The last row was served by the storage engine, and not by the hash table.
    private(set) var isSearching = false
    var collection: Collection? { search.collection }
    var computed: ComputedFields { search.computed }
    /// The entries and documents that its searches and point reads have examined, at least 1 each.
    private(set) var spent = 0
    /// The next row would build its hash table.
    var isDueToBuild: Bool { hash?.isBuilt == false && costs?.shouldBuild == true }
    /// The number of documents that a hash table would have to read.
    private(set) lazy var documentCount = collection.map(source.documentCount) ?? 0

    private let search: InnerScan
    private let keys: JoinKeys
    private var hash: HashJoin?
    /// Nil until the first search has ended.
    private var costs: JoinCosts?
    private var method = Method.undecided
    /// It outlives `finish`, because an enclosing `$lookup` will restart the stage.
    let isRepeated: Bool
    private let readsByKey: Bool
    /// Nil if finding a document by its key proves that it matches.
    private let residual: MatchStage?
    private let source: PipelineSource
    private let work: WorkClock
    private var engineKey = DocumentKeys()
    private var reader: Reader?
    private var buffer: OutputBytes?

    /// `isFieldOnly`: the filter has no condition beside the `JoinField`.
    init(
        _ search: InnerScan, _ keys: JoinKeys, _ hash: HashJoin?, isFieldOnly: Bool, isRepeated: Bool, _ source: PipelineSource,
        _ work: WorkClock
    ) {
        (self.search, self.keys, self.hash) = (search, keys, hash)
        (self.isRepeated, self.source, self.work) = (isRepeated, source, work)
        readsByKey = keys.mayDetermineID && source.store.optimizations.contains(.parameterizedJoin)
        residual = isFieldOnly ? nil : MatchStage(search.filter, work)
    }

    func feed(to sink: Stage) throws(DocumentError) -> Flow {
        if method == .undecided, readsByKey, let id = try keys.outerID() {
            (method, isSearching, spent) = (.done, true, spent + 1)
            return try fetch(id, to: sink)
        }
        if method == .undecided || method == .building, try !choose() { return .pause }
        return try method == .done ? .more : method == .probe ? hash!.feed(to: sink) : search.feed(to: sink)
    }

    func restart() {
        if method == .search { spent += max(1, search.examined.entryCount + search.examined.documentCount) }
        if method == .search, hash != nil, collection != nil {
            if costs == nil { costs = makeCosts() }
            costs!.noteSearch(search.examined)
        }
        if method == .probe {
            var run = hash!.examined
            run.usefulCount = min(run.usefulCount, search.neededCount ?? .max)
            costs!.noteProbe(run)
            hash!.restart()
        } else {
            search.restart()
        }
        method = .undecided
    }

    func park() {
        search.park()
        hash?.park()
    }

    func finish() { if !isRepeated { hash = nil } }

    /// False: the step's time is up.
    private func choose() throws(DocumentError) -> Bool {
        if let hash, !hash.isBuilt, costs?.shouldBuild == true {
            method = .building
            guard try hash.build(maySpill: costs!.maySpill) else { return false }
            if !hash.isBuilt { costs!.noteOverflow() }
        }
        isSearching = true
        if let hash, costs?.prefersProbe == true { isSearching = try !hash.beginProbe() }
        method = isSearching ? .search : .probe
        return true
    }

    private func makeCosts() -> JoinCosts {
        JoinCosts(
            documentCount: documentCount, mayReplaceIndex: keys.coversParameters && search.needsAllMatches,
            isValidated: source.transaction?.isReadOnly == false)
    }

    /// The most common join needs no plan.
    private func fetch(_ id: ValueBytes, to sink: Stage) throws(DocumentError) -> Flow {
        guard let collection, let snapshot = source.snapshot else { return .more }
        engineKey.removeAll()
        DocumentKey.withKey(of: id) { key in
            if let key, NameRules.isValidKey(key) { engineKey.append(key, in: collection.id) }
        }
        guard engineKey.count > 0 else { return .more }
        let reader = reader ?? source.engine.makeReader(for: snapshot)
        self.reader = reader
        // A paused pipeline must not keep memtables alive.
        defer { reader.release() }
        guard let document = try reader.document(engineKey[0], at: snapshot.lsn)?.rebased(on: collection.revisionBase) else {
            return .more
        }
        work.joinedDocumentCount += 1
        guard TTLFilter(of: collection, source.store.clock, snapshot)?.includes(document.bytes) ?? true else { return .more }
        residual?.next = sink
        return try (residual ?? sink).take(search.computed.added(to: document, in: &buffer))
    }
}
