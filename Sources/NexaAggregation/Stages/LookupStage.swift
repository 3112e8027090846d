import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

/// `$lookup`: adds to each row a list of the documents of another collection in which a field equals a field of the row.
///
/// If those are found by key or by an index, each row makes a search (index nested-loop join). Otherwise it is a hash join whose
/// build side is the other collection: a `LookupTable`, or a `LookupFile` if that gets full.
///
/// While searches miss the block cache, rows pass through a `LookupQueue`.
final class LookupStage: Stage {
    struct Options {
        /// Nil: there is no such collection, and so no document in it.
        var collection: Collection?
        /// The field of the other collection.
        var foreignField: FieldPath
        /// The field of this row.
        var localField: [LocalValues.Segment]
        /// Writes the list into the row, as the value of `variable`.
        var shape: RowShape
        var variable: Int
    }

    private enum Method {
        case undecided, building, hash, search
    }

    private let options: Options
    private let source: PipelineSource
    private let program: ExpressionProgram
    private let number: Int
    private let byteCountMax: Int
    private var table: LookupTable?
    private var file: LookupFile?
    private var method = Method.undecided
    private var scan: MatchScan?
    /// The row that waits for its documents.
    private var held: RowBuffer
    private var isHolding = false
    private let local: LocalValues
    private var candidates: ReservedList<LookupCandidate>
    /// How many of the local values have been probed, and how many candidates fetched; nil: the join of the row has not begun.
    private var progress: (probed: Int, fetched: Int)?
    /// The `position` of the last document in `documents`.
    private var lastPosition: Int?
    private let documents: ListStage
    private let made: RowBuffer
    private var buffer: OutputBytes?
    private var queue: LookupQueue?
    /// The foreign field is `_id`.
    private let isByKey: Bool
    private var keys: DocumentKeys = DocumentKeys()
    /// `Engine.blockMissCount` at the last row that was not queued behind others.
    private var missCount: UInt64

    init(
        _ options: Options, _ source: PipelineSource, byteCountMax: Int, _ program: ExpressionProgram, stage number: Int,
        _ work: WorkClock
    ) {
        self.options = options
        self.source = source
        self.program = program
        self.number = number
        self.byteCountMax = byteCountMax
        missCount = source.engine.blockMissCount
        isByKey = options.foreignField.text.elementsEqual("_id".utf8)
        held = RowBuffer(work.context)
        made = RowBuffer(work.context)
        local = LocalValues(options.localField, work)
        candidates = ReservedList(work.context, for: "$lookup")
        documents = ListStage(for: "$lookup", work)
        super.init(work)
    }

    override var isPending: Bool { isHolding || queue?.isDue == true }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        if method == .search, let queue = queueForNextRow() { return try queue.append(row) ? .more : .stop }
        try held.append(row)
        if method == .hash, row.count < RowBuffer.largeByteCount, try join() { return try handOn() }
        isHolding = true
        return .stop
    }

    override func finish() {
        (table, file) = (nil, nil)
        queue?.close()
    }

    private func queueForNextRow() -> LookupQueue? {
        if let queue, !queue.isEmpty { return queue }
        let count: UInt64 = source.engine.blockMissCount
        guard count != missCount, let collection = options.collection else { return nil }
        missCount = count
        // Rows beyond a limit must not be computed: one of them could fail the pipeline.
        if queue == nil, !sequence(first: self as Stage, next: { $0.next }).contains(where: { $0 is LimitStage }) {
            let field: FieldPath = options.foreignField
            let index: Index? =
                field.text == Array("_id".utf8) ? nil : collection.indexes.first { $0.definition.keys[0].path == field }
            queue = LookupQueue(source.engine, collection, index: index, work.context)
        }
        return queue
    }

    override func resume() throws(DocumentError) -> Flow {
        if !isHolding, let queue {
            try queue.removeFirst(into: &held, local)
            isHolding = true
        }
        if method == .undecided { try decide() }
        if method == .building, try !build() { return .pause }
        guard try method == .hash ? join() : search() else { return .pause }
        return try handOn()
    }

    private func decide() throws(DocumentError) {
        guard let collection = options.collection else {
            method = .hash
            return
        }
        guard !source.hasFastWay(to: options.foreignField, in: collection) else {
            method = .search
            return
        }
        method = .building
        table = LookupTable(options.foreignField, byteCountMax: byteCountMax, work)
        scan = try source.matches(collection, .none)
    }

    /// Reads the other collection; false: the step's time is up.
    private func build() throws(DocumentError) -> Bool {
        if table != nil {
            var fits = true
            let isOver = try read { document throws(DocumentError) in
                fits = try table!.add(document)
                return fits
            }
            guard isOver else { return false }
            if !fits {
                // No row has been joined yet, so the scan can start again.
                table = nil
                file = try LookupFile(options.foreignField, byteCountMax: byteCountMax, work)
                scan = try source.matches(options.collection!, .none)
            }
        }
        if let file, scan != nil {
            let isOver = try read { document throws(DocumentError) in
                try file.add(document)
                return true
            }
            guard isOver else { return false }
        }
        guard try file?.finish() ?? true else { return false }
        method = .hash
        return true
    }

    /// Gives the documents of the scan to `body` until it returns false, and drops the scan; false: the step's time is up.
    private func read(_ body: (ValueBytes) throws(DocumentError) -> Bool) throws(DocumentError) -> Bool {
        var clock = work.restOfStep
        let computed = ComputedFields(path: options.foreignField.text).intersection(ComputedFields(availableIn: source.shape))
        let outcome = try scan!.each(&clock, work.context) { view throws(DocumentError) in
            try !body(computed.added(to: view, in: &buffer)) ? .full : work.isStepOver ? .paused : nil
        }
        buffer?.removeAll(keepingCapacity: false)
        if outcome == .paused { return false }
        scan = nil
        return true
    }

    // MARK: Rows

    /// Collects the documents of the held row with a search; false: the step's time is up.
    private func search() throws(DocumentError) -> Bool {
        if scan == nil {
            try local.read(held.bytes)
            let values = local.values.elements
            if isByKey, values.count == 1, let key = values[0].textBytes {
                try fetch(key: key)
                return true
            }
            try made.reserve(options.foreignField.text.count + values.reduce(0) { $0 + $1.count })
            let filter = made.output
            filter.writeMapHeader(1)
            options.foreignField.text.withUnsafeBytes { filter.writeString(bytes: $0) }
            filter.writeMapHeader(1)
            filter.writeString("$in")
            filter.writeArrayHeader(values.count)
            for value in values { filter.append(value) }
            // The bounds of so many values in an index would take much more memory than the values.
            let hint = values.count > FilterLimits().memberCountMax ? IndexDefinition.noIndexName : nil
            scan = try source.matches(options.collection!, made.bytes, sort: nil, hint: hint, limits: .storedValues).scan
        }
        return try read { document throws(DocumentError) in
            _ = try documents.take(document)
            return true
        }
    }

    /// The usual search, for one key, without a filter and a plan.
    private func fetch(key: UnsafeRawBufferPointer) throws(DocumentError) {
        guard let collection = options.collection, NameRules.isValidKey(key) else { return }
        let reader: Reader = source.engine.makeReader()
        reader.transaction = source.snapshot?.transaction
        defer { withExtendedLifetime(reader) {} }
        keys.removeAll()
        keys.append(key, in: collection.id)
        let lsn: LSN = max(source.engine.visibleLSN, source.atLeast)
        // A numeric `_id` has the same key as its text, but does not equal it.
        guard let document = try reader.document(keys[0], at: lsn), var fields = FieldWalk(document.bytes), fields.next(),
            fields.value.textBytes != nil,
            Presence(of: collection, source.store.clock, source.snapshot)?.includes(document.bytes) ?? true
        else { return }
        _ = try documents.take(document.bytes)
    }

    /// Collects the documents of the held row from the build side, in order and each once; false: the step's time is up.
    private func join() throws(DocumentError) -> Bool {
        if progress == nil {
            try local.read(held.bytes)
            lastPosition = nil
        }
        var (probed, fetched) = progress ?? (0, 0)
        progress = nil
        while probed < local.values.count {
            try probe(probed)
            probed += 1
            if probed == local.values.count {
                if probed > 1 { try sortCandidates() }
            } else if try work.isTimeUp(after: 0) {
                progress = (probed, fetched)
                return false
            }
        }
        while fetched < candidates.count {
            let candidate = candidates.elements[fetched]
            fetched += 1
            if candidate.position != lastPosition, let document = try fetch(candidate) {
                _ = try documents.take(document)
                lastPosition = candidate.position
            }
            if try work.isTimeUp(after: Int(candidate.byteCount)) {
                progress = (probed, fetched)
                return false
            }
        }
        candidates.removeAll()
        return true
    }

    private func probe(_ index: Int) throws(DocumentError) {
        var byteCount = 0
        func add(_ candidate: LookupCandidate) throws(DocumentError) {
            byteCount += Int(candidate.byteCount)
            guard byteCount <= OutputStage.rowByteCountMax else { throw OutputStage.rowTooLarge }
            var candidate = candidate
            candidate.value = Int32(index)
            try candidates.append(candidate)
        }
        try table?.find(local.values.elements[index], add)
        try file?.find(local.values.elements[index], add)
    }

    private func sortCandidates() throws(DocumentError) {
        do {
            try candidates.elements.sort { [work] in
                try work.note()
                return $0.position < $1.position
            }
        } catch { throw error as! DocumentError }
    }

    private func fetch(_ candidate: LookupCandidate) throws(DocumentError) -> ValueBytes? {
        guard let file else {
            return ValueBytes(start: UnsafeRawPointer(bitPattern: candidate.address), count: Int(candidate.byteCount))
        }
        return try file.read(candidate, having: local.values.elements[Int(candidate.value)])
    }

    /// Puts the documents that were found into the held row.
    private func handOn() throws(DocumentError) -> Flow {
        isHolding = false
        program.begin(stage: number)
        program.variables[options.variable] = documents.array
        made.removeAll()
        try options.shape.apply(to: held.bytes, of: held.bytes, program, into: made)
        documents.removeAll()
        held.release()
        defer { made.release() }
        return try next.take(made.bytes)
    }
}
