import NexaWire

/// An update that is an array of stages. Their result replaces the user's fields of the document, and
/// is compared with them for the `ChangeNote`. So the log has the same record as for any update.
extension UpdateFields {
    struct LoadedPipeline {
        let stages: any UpdatePipeline
        let key: UnsafeRawBufferPointer
        /// The input of the stages, where that is not the stored document.
        var row: OutputBytes?
        /// What the stages made of the last document.
        var result: UnsafeRawBufferPointer = .none
    }

    /// An estimate of the buffers of a small pipeline. It makes the write a large one, at whose end
    /// the worker calls `trim` and so releases the pipeline's reservations.
    private static let pipelineByteCount: Int = 160 << 10

    /// The stages of an update by pipeline: an array, or `{"$pipeline": array}` for clients whose
    /// updates are maps. Nil for any other update.
    package static func stages(of updates: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        guard var walk = FieldWalk(updates) else { return updates }
        return walk.fieldCount == 1 && walk.next() && walk.isNamed("$pipeline") ? walk.value : nil
    }

    @inline(never)
    mutating func loadPipeline(_ stages: UnsafeRawBufferPointer, _ key: UnsafeRawBufferPointer) throws(DocumentError) {
        guard stages.kind == .array, let pipelineCompiler, let context: WorkContext = program.budget.context else {
            throw DocumentError(.badUpdate, "An update must be an object of fields or operators, or an array of stages")
        }
        // An expression may run until the deadline, which an event loop cannot wait for.
        guard context.mode != .inline else { throw .mustOffload }
        try program.budget.reserve(.program, Self.pipelineByteCount)
        do throws(DocumentError) {
            let compiled: any UpdatePipeline = try pipelineCompiler.compile(
                stages, shape: program.isVerbatim ? .verbatim : .plain, now: pipelineTime,
                collation: program.collation, context)
            pipeline = LoadedPipeline(stages: compiled, key: key)
        } catch {
            throw failure(error)
        }
        usesOperators = true
    }

    /// Runs the pipeline for an upsert, on the user's fields of `seed` and on `key` as `_id` unless it
    /// has no bytes. Returns the result, which `collectResult` then makes the new document.
    package mutating func runPipeline(onNew seed: DocumentView?, key: UnsafeRawBufferPointer) throws(DocumentError)
        -> UnsafeRawBufferPointer
    {
        let layout: StoredLayout? = seed.flatMap { StoredLayout($0.bytes) }
        let row = OutputBytes(capacity: 256)
        pipeline!.row = row
        row.writeMapHeader((key.isEmpty ? 0 : 1) + (layout.map { $0.fieldCount - 3 } ?? 0))
        if !key.isEmpty {
            row.writeString("_id")
            row.writeID(key: key)
        }
        if let seed, let layout { row.append(UnsafeRawBufferPointer(rebasing: seed.bytes[layout.userFieldsStart...])) }
        try run(on: row.bytes)
        return pipeline!.result
    }

    /// Lists the runs of the new document of `key` after `runPipeline(onNew:key:)`. The pipeline may
    /// keep `seedVector`, the value of `vector` in its input, but not make another.
    package mutating func collectResult(
        key: UnsafeRawBufferPointer, seedVector: UnsafeRawBufferPointer = .none, into splice: inout DocumentSplice
    ) throws(DocumentError) {
        try listResult(key: key, replacing: nil)
        try checkVector(was: seedVector)
        splice.begin()
        for field in fields { splice.append(field.entry, fieldCount: 1) }
    }

    @inline(never)
    mutating func mergePipeline(into document: DocumentView, splice: inout DocumentSplice) throws(DocumentError) {
        guard var old: FieldWalk = StoredLayout(document.bytes)?.userFields else { throw StoredLayout.damage(document) }
        let computed: ComputedFields = pipeline!.stages.computedFields
        try run(on: computed.added(to: document, in: &pipeline!.row))
        try listResult(key: document.key, replacing: document)
        if fields.count > Self.linearCountMax { buildSlots() }
        var removed: ContiguousArray<UnsafeRawBufferPointer> = []
        var oldVector: UnsafeRawBufferPointer = .none
        while old.next() {
            if old.isNamed("vector") { oldVector = old.value }
            if let index: Int = find(old.name) {
                guard Self.areSame(fields[index].entry, old.entry) else { continue }
                fields[index] = Field(name: old.name, entry: old.entry, isUsed: true)
            } else {
                removed.append(old.name)
            }
        }
        try checkVector(was: oldVector)
        splice.begin()
        for field in fields { splice.append(field.entry, fieldCount: 1) }
        note.removeAll(keepingCapacity: true)
        for index: Int in fields.indices where !fields[index].isUsed { ChangeNote.mark(index, in: &note) }
        if !removed.isEmpty { ChangeNote.markRemoved(removed, [], fieldCount: fields.count, in: &note) }
    }

    private mutating func run(on row: UnsafeRawBufferPointer) throws(DocumentError) {
        do throws(DocumentError) { pipeline!.result = try pipeline!.stages.apply(to: row) } catch { throw failure(error) }
        try program.budget.spend(1 + pipeline!.result.count >> 10)
        guard payloadIsValid(pipeline!.result, depthMax: UpdateProgram.documentDepthMax) else {
            throw DocumentError(
                .badUpdate, "The pipeline nests the document deeper than \(UpdateProgram.documentDepthMax) levels")
        }
    }

    /// Lists the user's fields of the result in `fields`, and sets the flags.
    private mutating func listResult(key: UnsafeRawBufferPointer, replacing old: DocumentView?) throws(DocumentError) {
        guard var walk = FieldWalk(pipeline!.result) else { preconditionFailure("a stage returns maps") }
        try program.budget.reserve(.document, walk.fieldCount * (2 * MemoryLayout<Field>.stride + 48))
        fields.removeAll(keepingCapacity: true)
        slots.removeAll(keepingCapacity: true)
        program.flags = []
        program.times = SuppliedTimes()
        while walk.next() {
            if walk.isNamed("_id") {
                try Self.checkID(walk.value, key)
                continue
            }
            if try program.takesTime(walk.name, walk.value) { continue }
            if let old, walk.isNamed("_rev"), try ComputedFields.isRevision(walk.entry, of: old) { continue }
            if walk.isNamed("id") { program.flags.insert(.ownID) }
            if walk.isNamed("vector") { program.flags.insert(.vector) }
            fields.append(Field(name: walk.name, entry: walk.entry))
        }
        // A time that the stages have only passed on is not supplied.
        if let old { program.times = program.times.subtracting(timesOf: old) }
    }

    /// Whether two entries differ at most in the width of headers: a stage writes wide ones for the
    /// arrays and maps that it enters, even if it changes nothing in them.
    private static func areSame(_ first: UnsafeRawBufferPointer, _ second: UnsafeRawBufferPointer) -> Bool {
        if areEqual(first, second) { return true }
        var (left, right) = (MessagePackReader(first), MessagePackReader(second))
        while let kind: MessagePackKind = left.nextKind {
            guard right.nextKind == kind else { return false }
            let isSame: Bool =
                switch kind {
                case .map: (try? left.readMapHeader()) == (try? right.readMapHeader())
                case .array: (try? left.readArrayHeader()) == (try? right.readArrayHeader())
                case .string: areEqual((try? left.readStringBytes()) ?? first, (try? right.readStringBytes()) ?? second)
                default: areEqual((try? left.readRawValue()) ?? first, (try? right.readRawValue()) ?? second)
                }
            guard isSame else { return false }
        }
        return true
    }

    /// A new vector would have to be compared with the collection's dimensions, or declare them, which
    /// is done before the document's latch is taken.
    private func checkVector(was old: UnsafeRawBufferPointer) throws(DocumentError) {
        guard program.flags.contains(.vector), let new = findValue("vector", in: pipeline!.result), !areEqual(new, old) else {
            return
        }
        let buffer = VectorBuffer()
        let verdict: VectorField.Verdict = VectorField.judge(new, buffer)
        if verdict == .notAVector || verdict == .malformed || verdict == VectorField.judge(old, buffer) { return }
        throw DocumentError(
            .badUpdate, "A pipeline cannot create a vector, change its dimensions or make it infinite: use the operator $set",
            details: [.init("path", "vector")])
    }

    /// The error of a pipeline as that of a write.
    private func failure(_ error: DocumentError) -> DocumentError {
        switch error.code {
        case _ where error.isDeferral: return error
        case .badRequest: return DocumentError(.badUpdate, error.message, details: error.details)
        case .resultTooLarge: return DocumentError(.tooLarge, error.message, details: error.details)
        case .timeout, .cancelled, .overloaded: program.budget.hasFailed = true
        default: break
        }
        return error
    }
}
