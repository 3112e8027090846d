import CSupport
import NexaWire

/// The fields of an UPDATE, prepared for a shallow merge: listed by name, each used at most once. An update made of operators is
/// a program instead (see `UpdateProgram`), with the same steps, unless it only sets whole fields and adds to them
/// (`+Operators`). An array is a pipeline (`+Pipeline`).
///
/// A stored field whose name is listed takes the new value in its old place; listed fields that the document lacks are appended
/// in the order of the request. `_id` may be repeated but not changed, and the server's times are `SuppliedTimes`.
/// With a dotted name, the fields are compiled as `$set` (`+Paths`).
/// Look-up is linear up to eight fields and hashed beyond, so that a merge costs O(stored + updates).
package struct UpdateFields {
    struct Field {
        let name: UnsafeRawBufferPointer
        let entry: UnsafeRawBufferPointer
        /// What is added to the stored number; no bytes: the entry replaces the stored one.
        var increment = UnsafeRawBufferPointer.none
        var isUsed = false

        var value: UnsafeRawBufferPointer {
            UnsafeRawBufferPointer(rebasing: entry[(name.baseAddress! + name.count - entry.baseAddress!)...])
        }
    }

    static let linearCountMax = 8

    var fields: ContiguousArray<Field> = []
    /// Open addressing over `fields`: index + 1, 0 is empty. Only for more than `linearCountMax` fields.
    var slots: ContiguousArray<Int32> = []
    /// Random per list, so that clients cannot choose names that collide.
    private var seed: UInt64 = 0
    package private(set) var vectorValue = UnsafeRawBufferPointer.none
    /// Which of the merged document's fields came from the update, for the log: see `ChangeNote`.
    package internal(set) var note = ContiguousArray<UInt8>()
    private var setsOwnID = false
    /// The fields are those of a document that is written back.
    private var hasID = false
    /// The listed fields have `_id` and dotted names, which only the stored document can explain.
    var hasPendingPaths = false
    /// The updates are in `program` or `pipeline`, which can be applied to any number of documents.
    /// Listed fields can be merged into only one.
    package internal(set) var usesOperators = false
    var program: UpdateProgram
    /// Set only together with `usesOperators`.
    var pipeline: LoadedPipeline?
    /// Nil: pipelines are refused.
    package var pipelineCompiler: (any UpdatePipelineCompiler)?
    /// `$$NOW` in microseconds since 1970; nil: the time of `load`.
    package var pipelineTime: Int64?
    /// The operators whose fields are listed in `fields`; no bytes: there are none.
    private var listedOperators = UnsafeRawBufferPointer.none
    /// The new numbers of `$inc`.
    let sums = OutputBytes(capacity: linearCountMax * UpdateNumber.byteCountMax)

    package init(_ budget: WriteBudget) { program = UpdateProgram(budget: budget) }

    /// Frees the memory of a large update. It has to be loaded again.
    package mutating func trim() {
        fields.removeAll(keepingCapacity: fields.capacity <= 4096)
        slots.removeAll(keepingCapacity: slots.capacity <= 4096)
        note.removeAll(keepingCapacity: note.capacity <= 4096)
        program.trim()
        pipeline = nil
    }

    /// Lists the fields of the map `updates` for the document of `key`, or compiles its operators. BAD_UPDATE for fields beside
    /// operators, for invalid operators, and for another `_id`. `filter` is the one that found the document, which `$` in a path
    /// needs; its bytes are not kept. Without `takesPaths`, a dotted name outside an operator is one field.
    package mutating func load(
        _ updates: UnsafeRawBufferPointer, key: UnsafeRawBufferPointer, isVerbatim: Bool = false, takesPaths: Bool = true,
        filter: UnsafeRawBufferPointer = .none, collation: Collation = .binary
    ) throws(DocumentError) {
        (program.collation, program.isVerbatim) = (collation, isVerbatim)
        fields.removeAll(keepingCapacity: true)
        if !slots.isEmpty { slots.removeAll(keepingCapacity: true) }
        vectorValue = .none
        (setsOwnID, hasID, hasPendingPaths) = (false, false, false)
        (program.times, program.insertedTimes) = (SuppliedTimes(), SuppliedTimes())
        if usesOperators { pipeline = nil }
        usesOperators = false
        listedOperators = .none
        guard var walk = FieldWalk(updates) else { return try loadPipeline(updates, key) }
        if walk.fieldCount > 256 {
            // Each field has up to four slots, and two runs in the splice.
            try program.budget.reserve(.program, walk.fieldCount * (MemoryLayout<Field>.stride + 48))
            try program.budget.spend(walk.fieldCount)
            fields.reserveCapacity(walk.fieldCount)
        }
        var hasDots = false
        while walk.next() {
            switch walk.name.first {
            case UInt8(ascii: "$"):
                guard walk.remaining == walk.fieldCount - 1 else { throw Self.misplacedOperator(walk.name) }
                if listWholeFields(updates) {
                    listedOperators = updates
                    return
                }
                return try loadOperators(updates, key, filter)
            case UInt8(ascii: "_"):
                if walk.isNamed("_id") {
                    try Self.checkID(walk.value, key)
                    hasID = true
                    continue
                }
                if try program.takesTime(walk.name, walk.value) { continue }
            case UInt8(ascii: "v") where walk.isNamed("vector"): vectorValue = walk.value
            case UInt8(ascii: "i") where walk.isNamed("id"): setsOwnID = true
            default: break
            }
            if Self.isDotted(walk.name) { hasDots = true }
            fields.append(Field(name: walk.name, entry: walk.entry))
        }
        guard walk.isWhole else { throw Self.malformed }
        if fields.count > Self.linearCountMax { buildSlots() }
        guard hasDots, takesPaths else { return }
        if hasID { hasPendingPaths = true } else { try compilePaths(storedIn: nil, filter: filter) }
    }

    @inline(never)
    private mutating func loadOperators(
        _ updates: UnsafeRawBufferPointer, _ key: UnsafeRawBufferPointer, _ filter: UnsafeRawBufferPointer
    ) throws(DocumentError) {
        if let stages = Self.stages(of: updates) { return try loadPipeline(stages, key) }
        try program.compile(updates, key: key, filter: filter)
        vectorValue = program.newVector
        usesOperators = true
    }

    /// Compiles the operators whose fields were listed. `_id` is never listed, so the key does not matter.
    private mutating func loadListed() throws(DocumentError) { try loadOperators(listedOperators, .none, .none) }

    /// Lists the runs of the merged document, changed at `microseconds`. `isNew`: an upsert creates the document, and `document`
    /// has the fields from its filter.
    package mutating func merge(
        into document: DocumentView, isNew: Bool = false, at microseconds: Int64, splice: inout DocumentSplice
    ) throws(DocumentError) {
        if isNew, !listedOperators.isEmpty { try loadListed() }
        if hasPendingPaths { try compilePaths(storedIn: document) }
        if usesOperators {
            if pipeline != nil { return try mergePipeline(into: document, splice: &splice) }
            return try program.apply(to: document, isNew: isNew, at: microseconds, splice: &splice, note: &note)
        }
        if !listedOperators.isEmpty { sums.removeAll() }
        splice.begin()
        note.removeAll(keepingCapacity: true)
        guard var walk = StoredLayout(document.bytes)?.userFields else { throw StoredLayout.damage(document) }
        var place = 0
        /// The stored fields that stay and are not in the splice yet: where they begin, and the place of the first.
        var kept = (start: walk.position, place: 0)
        func appendKept(upTo end: Int) {
            splice.append(UnsafeRawBufferPointer(rebasing: document.bytes[kept.start..<end]), fieldCount: place - kept.place)
        }
        while walk.next() {
            if let index = find(walk.name) {
                appendKept(upTo: walk.entryStart)
                kept = (walk.position, place + 1)
                fields[index].isUsed = true
                if fields[index].increment.isEmpty {
                    splice.append(fields[index].entry, fieldCount: 1)
                } else if !addIncrement(of: index, to: walk.value, &splice) {
                    // The program makes the same change, and throws the error that names what is wrong.
                    try loadListed()
                    return try program.apply(to: document, isNew: false, at: microseconds, splice: &splice, note: &note)
                }
                ChangeNote.mark(place, in: &note)
            }
            place += 1
        }
        guard walk.isWhole else { throw StoredLayout.damage(document) }
        appendKept(upTo: walk.position)
        for index in fields.indices where !fields[index].isUsed {
            if fields[index].increment.isEmpty {
                if !isNew, try ComputedFields.isRevision(fields[index].entry, of: document) { continue }
                splice.append(fields[index].entry, fieldCount: 1)
            } else {
                _ = addIncrement(of: index, to: .none, &splice)
            }
            ChangeNote.mark(place, in: &note)
            place += 1
        }
    }

    /// Lists the runs of a new document (upsert).
    package mutating func collectRuns(at microseconds: Int64, into splice: inout DocumentSplice) throws(DocumentError) {
        if !listedOperators.isEmpty { try loadListed() }
        if hasPendingPaths { try compilePaths(storedIn: nil) }
        if let key: UnsafeRawBufferPointer = pipeline?.key {
            _ = try runPipeline(onNew: nil, key: key)
            return try collectResult(key: key, into: &splice)
        }
        if usesOperators { return try program.apply(to: nil, isNew: true, at: microseconds, splice: &splice, note: &note) }
        splice.begin()
        for field in fields { splice.append(field.entry, fieldCount: 1) }
    }

    /// The times to store with the runs that were listed last.
    @inline(__always)
    package func times(replacing old: DocumentView?, _ rules: SuppliedTimes.Rules) -> SuppliedTimes {
        guard old != nil else { return program.times.completed(by: program.insertedTimes) }
        return program.times.resolved(replacing: old, hasID: hasID, rules)
    }

    package func flags(merging flags: DocumentFlags) -> DocumentFlags {
        if usesOperators { return program.flags }
        var flags = flags
        if setsOwnID { flags.insert(.ownID) }
        if vectorValue.count > 0 { flags.insert(.vector) }
        return flags
    }

    // MARK: Look-up

    @inline(__always)
    func find(_ name: UnsafeRawBufferPointer) -> Int? {
        if slots.isEmpty {
            for index in 0..<fields.count where areEqual(fields[index].name, name) { return index }
            return nil
        }
        var slot = Int(truncatingIfNeeded: hash(name)) & (slots.count - 1)
        while slots[slot] != 0 {
            let index = Int(slots[slot]) - 1
            if areEqual(fields[index].name, name) { return index }
            slot = (slot + 1) & (slots.count - 1)
        }
        return nil
    }

    mutating func buildSlots() {
        seed = UInt64.random(in: .min ... .max)
        var capacity = 16
        while capacity < fields.count * 2 { capacity *= 2 }
        slots.append(contentsOf: repeatElement(0, count: capacity))
        for index in 0..<fields.count {
            var slot = Int(truncatingIfNeeded: hash(fields[index].name)) & (capacity - 1)
            while slots[slot] != 0 { slot = (slot + 1) & (capacity - 1) }
            slots[slot] = Int32(index + 1)
        }
    }

    private func hash(_ name: UnsafeRawBufferPointer) -> UInt64 { nexa_xxh3(name.baseAddress, name.count, seed) }

    // MARK: Refusals

    package static func checkID(_ value: UnsafeRawBufferPointer, _ key: UnsafeRawBufferPointer) throws(DocumentError) {
        guard DocumentKey.isKey(key, of: value) else {
            throw DocumentError(
                .badUpdate, "'_id' is immutable: create a new document under the other key",
                details: [.init("path", "_id")])
        }
    }

    private static func misplacedOperator(_ name: UnsafeRawBufferPointer) -> DocumentError {
        let text = UnsafeRawBufferPointer(rebasing: name.prefix(64)).text
        return DocumentError(
            .badUpdate, "'\(text)' is mixed with plain fields: an update is all fields or all operators ($set for the fields)",
            details: [.init("operator", .string(text))])
    }

    static var malformed: DocumentError { DocumentError(.badPayload, "'updates' is not well-formed MessagePack") }
}
