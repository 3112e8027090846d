import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

/// Finds the documents of a collection in which a field equals one of some values.
///
/// If those are found by key or by an index, each probe is a search (index nested-loop join).
/// Otherwise it is a hash join whose build side is the collection: a `LookupTable`, or a
/// `LookupFile` if that gets full.
final class EquiJoin {
    enum Method {
        case undecided, building, hash, search
    }

    /// Nil: there is no such collection, and so no document in it.
    let collection: Collection?
    let field: FieldPath
    private(set) var method: Method = .undecided
    /// A probe of the hash join fails early if its documents together have more bytes.
    var probeByteCountMax: Int = .max
    /// The build side outlives `finish`, because the stage will be restarted.
    var isRepeated: Bool = false

    private let source: PipelineSource
    private let work: WorkClock
    private let byteCountMax: Int
    private let computed: ComputedFields
    private let isByKey: Bool
    private var table: LookupTable?
    private var file: LookupFile?
    private var documents: ScanFeed = ScanFeed()
    private var candidates: ReservedList<LookupCandidate>
    /// How many of the values have been probed, and how many candidates fetched.
    private var progress: (probed: Int, fetched: Int) = (0, 0)
    /// The `position` of the last document that was passed on.
    private var lastPosition: Int?
    private let filter: RowBuffer
    private var keys: DocumentKeys = DocumentKeys()
    private var keyReader: Reader?
    private var buffer: OutputBytes?

    /// `computed`: the fields that the documents get, beside `field`.
    init(
        _ collection: Collection?, on field: FieldPath, computing computed: ComputedFields, _ source: PipelineSource,
        byteCountMax: Int, _ work: WorkClock
    ) {
        (self.collection, self.field, self.source, self.byteCountMax, self.work) = (collection, field, source, byteCountMax, work)
        self.computed = computed.union(ComputedFields(path: field.text)).intersection(ComputedFields(availableIn: source.shape))
        isByKey = field.text.elementsEqual("_id".utf8) && work.collation.isBinary
        candidates = ReservedList(work.context, for: "$lookup")
        filter = RowBuffer(work.context)
    }

    /// Passes the documents for `local` to `sink`, each once, and returns `more` after the last one.
    /// After `stop` or `pause`, call it again with the same values, or call `abandon`.
    func feed(_ local: LocalValues, to sink: Stage) throws(DocumentError) -> Flow {
        if method == .undecided { try decide() }
        if method == .building, try !build() { return .pause }
        return try method == .hash ? join(local, sink) : search(local, sink)
    }

    /// Ends the current probe.
    func abandon() {
        if method == .search { documents.scan = nil }
        (progress, lastPosition) = ((0, 0), nil)
        candidates.removeAll()
    }

    /// No more rows come, and none is pending.
    func finish() { if !isRepeated { (table, file) = (nil, nil) } }

    // MARK: Building

    private func decide() throws(DocumentError) {
        guard let collection else {
            method = .hash
            return
        }
        guard !source.hasFastWay(to: field, in: collection, work.collation) else {
            method = .search
            return
        }
        method = .building
        table = LookupTable(field, byteCountMax: byteCountMax, work)
        try beginScan()
    }

    private func beginScan() throws(DocumentError) {
        documents.scan = try source.matches(collection!, CompiledFilter.compile(.none))
    }

    /// Reads the collection; false: the step's time is up.
    private func build() throws(DocumentError) -> Bool {
        if table != nil {
            let flow: Flow = try documents.feed(computing: computed, work) { document throws(DocumentError) in
                try table!.add(document) ? .more : .stop
            }
            if flow == .pause { return false }
            if flow == .stop {
                // No row has been joined yet, so the scan can start again.
                table = nil
                file = try LookupFile(field, byteCountMax: byteCountMax, work)
                try beginScan()
            }
        }
        if let file, documents.scan != nil {
            let flow: Flow = try documents.feed(computing: computed, work) { document throws(DocumentError) in
                try file.add(document)
                return .more
            }
            if flow == .pause { return false }
        }
        guard try file?.finish() ?? true else { return false }
        method = .hash
        return true
    }

    // MARK: Searching

    private func search(_ local: LocalValues, _ sink: Stage) throws(DocumentError) -> Flow {
        if documents.scan == nil {
            let values: ContiguousArray<ValueBytes> = local.values.elements
            if isByKey, values.count == 1 {
                try DocumentKey.withKey(of: values[0]) { key throws(DocumentError) in try fetch(key: key ?? .none, sink) }
                return .more
            }
            try filter.reserve(field.text.count + values.reduce(0) { $0 + $1.count })
            defer { filter.release() }
            let output: OutputBytes = filter.output
            output.writeMapHeader(1)
            field.text.withUnsafeBytes { output.writeString(bytes: $0) }
            output.writeMapHeader(1)
            output.writeString("$in")
            output.writeArrayHeader(values.count)
            for value in values { output.append(value) }
            // The bounds of so many values in an index would take much more memory than the values.
            let hint: String? = values.count > FilterLimits().memberCountMax ? IndexDefinition.noIndexName : nil
            documents.scan = try source.matches(
                collection!,
                CompiledFilter.compile(filter.bytes, shape: source.shape, collation: work.collation, limits: .storedValues),
                hint: hint)
        }
        return try documents.feed(computing: computed, work, sink.take)
    }

    /// The usual search, for one key, without a filter and a plan.
    private func fetch(key: UnsafeRawBufferPointer, _ sink: Stage) throws(DocumentError) {
        guard let collection, NameRules.isValidKey(key) else { return }
        let reader: Reader = keyReader ?? source.engine.makeReader()
        keyReader = reader
        reader.transaction = source.snapshot?.transaction
        // A paused pipeline must not keep memtables alive.
        defer { reader.release() }
        keys.removeAll()
        keys.append(key, in: collection.id)
        let lsn: LSN = source.snapshot!.lsn
        guard let document = try reader.document(keys[0], at: lsn),
            Presence(of: collection, source.store.clock, source.snapshot)?.includes(document.bytes) ?? true
        else { return }
        _ = try sink.take(computed.added(to: document, in: &buffer))
    }

    // MARK: Probing

    /// The documents come in the order of the build side.
    private func join(_ local: LocalValues, _ sink: Stage) throws(DocumentError) -> Flow {
        while progress.probed < local.values.count {
            try probe(local.values.elements[progress.probed], number: progress.probed)
            progress.probed += 1
            if progress.probed == local.values.count {
                if progress.probed > 1 { try sortCandidates() }
            } else if try work.isTimeUp(after: 0) {
                return .pause
            }
        }
        while progress.fetched < candidates.count {
            let candidate: LookupCandidate = candidates.elements[progress.fetched]
            progress.fetched += 1
            if candidate.position != lastPosition, let document = try fetch(candidate, local) {
                lastPosition = candidate.position
                if try sink.take(document) == .stop { return .stop }
            }
            if try work.isTimeUp(after: Int(candidate.byteCount)) { return .pause }
        }
        abandon()
        return .more
    }

    private func probe(_ value: ValueBytes, number: Int) throws(DocumentError) {
        var byteCount: Int = 0
        func add(_ candidate: LookupCandidate) throws(DocumentError) {
            byteCount += Int(candidate.byteCount)
            guard byteCount <= probeByteCountMax else { throw OutputStage.rowTooLarge }
            var candidate: LookupCandidate = candidate
            candidate.value = Int32(number)
            try candidates.append(candidate)
        }
        try table?.find(value, add)
        try file?.find(value, add)
    }

    private func sortCandidates() throws(DocumentError) {
        do {
            try candidates.elements.sort { [work] in
                try work.note()
                return $0.position < $1.position
            }
        } catch { throw error as! DocumentError }
    }

    private func fetch(_ candidate: LookupCandidate, _ local: LocalValues) throws(DocumentError) -> ValueBytes? {
        guard let file else {
            return ValueBytes(start: UnsafeRawPointer(bitPattern: candidate.address), count: Int(candidate.byteCount))
        }
        return try file.read(candidate, having: local.values.elements[Int(candidate.value)])
    }
}
