import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// The candidates of a `$near`, nearest first and each once, at one snapshot. Confined to one thread
/// at a time.
final class NearScan: DocumentSource, StoredDocuments {
    private static let largeByteCount: Int = 1024

    let snapshot: Snapshot
    let order: any NearOrder
    private let reader: Reader
    private let collectionID: UInt32
    /// Set if `order` can name a document at several distances, of which only the least counts.
    private let repeated: NearCondition?
    /// Large documents that have been passed at their least distance. Reading one again for each of its
    /// points would take quadratic time. A cache: it is emptied when it gets no more memory.
    private var passed: Set<DocumentKey> = []
    private var passedByteCount: Int = 0
    private var memory: MemoryReservation
    /// The engine's key of the current document; empty while `order` is working.
    private var key = DocumentKeys()
    private var distance: Double = 0
    /// `distance` is known to be the document's least. Judging it again after each pause could take
    /// every step's whole time.
    private var isJudged: Bool = false
    private var document: StoredValue?
    private var work: Int = 0
    private var reportedCount: Int = 0
    private(set) var isValid: Bool = true

    init(
        _ order: any NearOrder, repeating: NearCondition?, _ snapshot: Snapshot, _ reader: Reader, _ collection: Collection,
        _ context: WorkContext
    ) {
        memory = MemoryReservation(context, for: "The search of $near")
        (self.order, repeated, self.snapshot, self.reader, collectionID) = (order, repeating, snapshot, reader, collection.id)
    }

    var lsn: LSN { document?.lsn ?? snapshot.lsn }
    var isSkipped: Bool { document == nil }
    var documentKey: UnsafeRawBufferPointer { DocumentWorker.documentKey(key[0]) }
    var value: UnsafeRawBufferPointer { document?.bytes ?? .none }

    func takeWork() -> Int {
        defer { work = 0 }
        return work
    }

    /// The documents that `order` has read since the last call.
    func takeScannedCount() -> Int {
        defer { reportedCount = order.scannedCount }
        return order.scannedCount - reportedCount
    }

    func seek() throws(DocumentError) -> NearScan? {
        if document == nil, key.count > 0 { try load() }
        return isValid ? self : nil
    }

    func advance(_: NearScan) throws(DocumentError) {
        document = nil
        key.removeAll()
        switch try order.next() {
        case .end: isValid = false
        case .working(let byteCount): work += byteCount
        case .document(let found, _) where !passed.isEmpty && passed.contains(DocumentKey(bytes: found)): work += 256
        case .document(let found, let itsDistance):
            key.append(found, in: collectionID)
            (distance, isJudged) = (itsDistance, false)
            try load()
        }
    }

    private func load() throws(DocumentError) {
        do throws(StorageError) { document = try reader.get(key[0], hash: DocumentWorker.hash(key[0]), at: snapshot.lsn) } catch {
            throw DocumentError(error)
        }
        guard let repeated, !isJudged, let view = DocumentView(key: .none, value: value, lsn: 0) else { return }
        work += 4 * view.bytes.count
        isJudged = repeated.nearest(in: view.bytes)?.distance == distance
        if isJudged { return }
        document = nil
        defer { key.removeAll() }
        guard view.bytes.count > Self.largeByteCount else { return }
        passedByteCount += 96 + documentKey.count
        if !memory.tryGrow(to: passedByteCount) { (passed, passedByteCount) = ([], 0) }
        passed.insert(DocumentKey(bytes: documentKey))
    }

    func park() {
        document = nil
        order.park()
        reader.release()
    }
}

extension MatchScan {
    /// The matches of a filter with `$near`, nearest first. `request.start` has a distance as its value.
    convenience init(
        nearest near: NearCondition, _ store: DocumentStore, _ collection: Collection, _ filter: CompiledFilter,
        _ request: MatchRequest, bounds: FilterBounds?, keyRange: KeyRange, _ context: WorkContext
    ) throws(DocumentError) {
        let engine: Engine = store.engine
        let ttlFilter = TTLFilter(of: collection, store.clock, request.snapshot)
        let snapshot: Snapshot = request.snapshot ?? engine.makeSnapshot(atLeast: request.atLeast)
        if collection.hasKeptIndexes { try engine.waitUntilApplied(snapshot.lsn, mayBlock: request.mayBlock) }
        let reader: Reader = engine.makeReader(for: snapshot, mayBlock: request.mayBlock)
        // The documents that the filter names, by key or by a unique index, are few, wherever they lie.
        var isSorted: Bool = request.behind != nil || (request.hint == nil && (keyRange.exactKeys != nil || keyRange.isEmpty))
        var known: FilterBounds = bounds ?? filter.bounds(coversRegions: false)
        for index: Index in collection.secondaryIndexes
        where request.hint == nil && index.definition.isUnique && index.usableFrom <= snapshot.lsn {
            let planned = PlannedIndex(index, try index.facts(engine, reader, at: snapshot.lsn))
            if try IndexBounds(planned, known, PlanRequirements(filter))?.pointCount == planned.keys.count { isSorted = true }
        }
        known.regions = [.everywhere(at: near.path)]
        var best: (index: Index, planned: PlannedIndex, bounds: IndexBounds)?
        for index: Index in collection.secondaryIndexes where !isSorted && index.usableFrom <= snapshot.lsn {
            guard let place = index.definition.keys.firstIndex(where: { $0.isSpherical && $0.path == near.path }),
                request.hint ?? index.definition.name == index.definition.name
            else { continue }
            let facts: IndexFacts = try index.facts(engine, reader, at: snapshot.lsn)
            let planned = PlannedIndex(index, facts)
            // The search needs single values for the fields before the point. The more, the fewer entries.
            guard facts.contains(.isThere), let found = try IndexBounds(planned, known, PlanRequirements(filter)),
                found.boundCount > place,
                found.boundCount > best?.bounds.boundCount ?? 0
            else { continue }
            best = (index, planned, found)
        }
        guard let (index, planned, found) = best else {
            guard request.mayBlock else { throw .mustOffload }
            var unordered: MatchRequest = request
            (unordered.isNearestFirst, unordered.order, unordered.count, unordered.start) = (false, nil, nil, nil)
            (unordered.snapshot, unordered.mayReplan, unordered.skipCount, unordered.firstOf) = (snapshot, false, 0, [])
            let matches: MatchScan = try MatchScan(store, collection, filter, unordered, bounds: bounds, keyRange: keyRange)
            var plan: QueryPlan = matches.plan
            (plan.order, plan.isFiltered) = (.memory, true)
            let order = SortedDistances(matches, near, request, context)
            let scan = NearScan(order, repeating: nil, snapshot, reader, collection, context)
            self.init(.near(scan), of: collection, filter, plan, nil)
            return
        }
        let order = NearestEntries(
            index, values: found.intervals.map { $0.lower.bytes.dropLast(GeoKey.cellByteCount) }, near,
            behind: request.start.map { ($0.distance, $0.key) }, reader, at: snapshot.lsn, context)
        var plan = QueryPlan(
            access: .indexes([.init(IndexPath(index: planned, bounds: found, keyRange: keyRange))]), order: .index,
            isFiltered: true)
        plan.estimate = request.count ?? engine.entryCount(under: index.id, at: snapshot.lsn)?.count
        index.header.noteUse(at: WallClock.system.microseconds())
        let scan = NearScan(order, repeating: planned.isMultikey ? near : nil, snapshot, reader, collection, context)
        self.init(.near(scan), of: collection, filter, plan, ttlFilter)
    }
}

extension PagePosition {
    /// Of a page in the order of a `$near`.
    fileprivate var distance: Double {
        values.first?.flatMap { range in bytes[range].withUnsafeBytes { UpdateNumber($0)?.asDouble } } ?? 0
    }

    /// The token of such a page, which ended with `document`.
    static func token(_ fingerprint: UInt64, behind document: DocumentView, _ near: NearCondition) -> [UInt8] {
        MessagePackValue.double(near.nearest(in: document.bytes)?.distance ?? .infinity).encoded().withUnsafeBytes { value in
            token(fingerprint, key: document.key, valueCount: 1) { _ in .value(value) }
        }
    }
}
