import NexaDocumentModel
import NexaWire

/// The operators of a projection, which shorten arrays: `$slice`, `$elemMatch` and the positional
/// `$`.
///
/// They are applied to a copy of the document, from which the projection then takes its fields. So
/// projections without them pay nothing. Confined to one thread at a time.
final class ProjectionOperators {
    enum Operator {
        /// `skip` counts from the end if it is negative.
        case slice(skip: Int, count: Int)
        case elemMatch(PositionalCondition)
        case positional
    }

    /// The limit of the bytes of searched arrays times the weight of their conditions, in one
    /// document. A search cannot be interrupted, and the worst ones take half a second for this
    /// much.
    private static let workMax: Int = 1 << 28
    /// A larger copy is freed after its document.
    private static let keptByteCountMax: Int = 256 << 10

    private let collation: Collation
    private(set) var paths: [FieldPath] = []
    private var operators: [Operator] = []
    /// A leaf's number is its index in `operators`.
    private var root = ProjectionTree()
    /// The path before `$`, and for each of its segments the filter's conditions on an array there.
    private var positional: (path: FieldPath, conditions: [PositionalCondition?])?
    /// The entries of a filter with all `$elemMatch`, which has the limits of any filter.
    private var elemMatches: [(path: FieldPath, condition: UnsafeRawBufferPointer)] = []
    /// With inclusion, the fields of `$elemMatch` come last, in the order of the projection.
    private var movesMatches: Bool = false
    private var movedArrays: [UnsafeRawBufferPointer] = []
    private let copy = OutputBytes(capacity: 256)
    private var work: Int = 0

    private(set) var hasSlice: Bool = false
    var hasPositional: Bool { positional != nil }
    /// The memory of the compiled conditions.
    private(set) var byteCount: Int = 0
    /// The work of the conditions for each byte of a document, at worst.
    private(set) var weight: Int = 0

    // MARK: Compiling

    init(_ collation: Collation) { self.collation = collation }

    func addSlice(_ operand: UnsafeRawBufferPointer, at path: FieldPath) throws(DocumentError) {
        func integer(_ reader: inout MessagePackReader) -> Int? {
            guard let number: Double = try? reader.readDouble() else { return nil }
            return number.isNaN ? 0 : Int(min(max(number, Double(Int32.min)), Double(Int32.max)))
        }
        hasSlice = true
        var reader = MessagePackReader(operand)
        if reader.nextKind != .array, let count: Int = integer(&reader) {
            return try add(.slice(skip: min(count, 0), count: abs(count)), at: path)
        }
        guard (try? reader.readArrayHeader()) == 2, let skip: Int = integer(&reader), let count: Int = integer(&reader), count > 0
        else { throw Projection.refusal("takes a number, or [skip, count] with a positive count, for $slice", at: path) }
        try add(.slice(skip: skip, count: count), at: path)
    }

    /// `condition` must stay valid until `seal`.
    func addElemMatch(_ condition: UnsafeRawBufferPointer, at path: FieldPath) throws(DocumentError) {
        guard path.segmentCount == 1 else { throw Projection.refusal("takes $elemMatch only for a top-level field", at: path) }
        guard condition.kind == .map else { throw Projection.refusal("takes an object for $elemMatch", at: path) }
        elemMatches.append((path, condition))
    }

    /// `path` is the one before `$`.
    func addPositional(at path: FieldPath, filter: UnsafeRawBufferPointer) throws(DocumentError) {
        guard positional == nil else { throw Projection.refusal("takes only one positional '$'", at: path) }
        var conditions: [PositionalCondition?] = []
        for segment in 0..<path.segmentCount {
            conditions.append(try self.condition(in: filter, on: Array(path.text[..<path.segmentRange(segment).upperBound])))
        }
        guard conditions.contains(where: { $0 != nil }) else {
            throw Projection.refusal("needs a condition on the elements of the array in the filter for '$'", at: path)
        }
        for case let condition? in conditions { count(condition) }
        positional = (path, conditions)
        try add(.positional, at: path)
    }

    /// Compiles the conditions of `$elemMatch`. Afterwards `paths` is complete.
    func seal() throws(DocumentError) {
        if let first = elemMatches.first {
            guard positional == nil else { throw Projection.refusal("cannot have both '$' and $elemMatch", at: first.path) }
            let all: OutputBytes = Self.filter(of: elemMatches[...])
            defer { withExtendedLifetime(all) {} }
            _ = try CompiledFilter.compile(all.bytes)
        }
        for (index, (path, _)) in elemMatches.enumerated() {
            let filter: OutputBytes = Self.filter(of: elemMatches[index...index])
            defer { withExtendedLifetime(filter) {} }
            guard let condition = try self.condition(in: filter.bytes, on: path.text) else {
                throw Projection.refusal("takes $elemMatch only for a field", at: path)
            }
            count(condition)
            try add(.elemMatch(condition), at: path)
        }
        elemMatches = []
    }

    func moveMatchesToEnd() {
        movesMatches = true
        movedArrays = Array(repeating: .none, count: operators.count)
    }

    private func add(_ operation: Operator, at path: FieldPath) throws(DocumentError) {
        guard !path.name(0).elementsEqual("_id".utf8) else {
            throw Projection.refusal("takes no operators for '_id' or a path within it", at: path)
        }
        try root.insert(path, .compute(Int32(operators.count)))
        paths.append(path)
        operators.append(operation)
    }

    private func count(_ condition: PositionalCondition) {
        byteCount += condition.byteCount
        weight += condition.weight
    }

    private func condition(in filter: UnsafeRawBufferPointer, on path: [UInt8]) throws(DocumentError)
        -> PositionalCondition?
    {
        try path.span.withUnsafeBytes { path throws(DocumentError) in
            try PositionalCondition(filter, onElementsAt: path, collation)
        }
    }

    private static func filter(of entries: ArraySlice<(path: FieldPath, condition: UnsafeRawBufferPointer)>) -> OutputBytes {
        let filter = OutputBytes(capacity: 256)
        filter.writeMapHeader(entries.count)
        for (path, condition) in entries {
            path.text.withUnsafeBytes { filter.writeString(bytes: $0) }
            filter.writeMapHeader(1)
            filter.writeString("$elemMatch")
            filter.append(condition)
        }
        return filter
    }

    // MARK: Application

    /// Calls `body` with the document whose arrays are shortened.
    func apply(to document: DocumentView, _ body: (DocumentView) -> Void) throws(DocumentError) {
        guard let walk = FieldWalk(document.bytes) else { return body(document) }
        defer { copy.removeAll(keepingCapacity: copy.capacityByteCount <= Self.keptByteCountMax) }
        work = 0
        for index in movedArrays.indices { movedArrays[index] = .none }
        let mark = MapHeaderMark(copy, countMax: walk.fieldCount)
        var count: Int = try appendFields(walk, root, segment: hasPositional ? 0 : nil)
        for (index, array) in movedArrays.enumerated() where !array.isEmpty {
            guard case .elemMatch(let condition) = operators[index], let element = try first(condition, in: array) else {
                continue
            }
            paths[index].text.withUnsafeBytes { appendField($0, only: element) }
            count += 1
        }
        mark.patch(copy, count: count)
        body(DocumentView(key: document.key, bytes: copy.bytes, flags: document.flags, revision: document.revision))
    }

    /// `segment`: the next one of the positional path, if that leads to this map through no array.
    private func appendFields(_ start: FieldWalk, _ level: ProjectionTree, segment: Int?) throws(DocumentError) -> Int {
        var walk: FieldWalk = start
        var count: Int = start.fieldCount
        while walk.next() {
            guard let index: Int = level.find(walk.name) else {
                copy.append(walk.entry)
                continue
            }
            let node = level.nodes[index]
            let isArray: Bool = walk.value.kind == .array
            if case .compute(let number) = node.action, case .elemMatch(let condition) = operators[Int(number)] {
                if isArray, !movesMatches, let element = try first(condition, in: walk.value) {
                    appendField(walk.name, only: element)
                } else {
                    if isArray, movesMatches { movedArrays[Int(number)] = walk.value }
                    count -= 1
                }
                continue
            }
            copy.writeString(bytes: walk.name)
            let own: Int? = segment.flatMap { positional!.path.name($0).elementsEqual(walk.name) ? $0 : nil }
            if isArray, let own {
                copy.writeArrayHeader(1)
                try append(try positionalElement(of: walk.value, at: own), node.children, segment: nil)
            } else if isArray {
                try appendArray(walk.value, node)
            } else {
                try append(walk.value, node.children, segment: own.map { $0 + 1 })
            }
        }
        return count
    }

    /// Paths enter maps only, not an array within an array.
    private func append(_ value: UnsafeRawBufferPointer, _ level: ProjectionTree, segment: Int?) throws(DocumentError) {
        guard !level.nodes.isEmpty, let walk = FieldWalk(value) else { return copy.append(value) }
        copy.writeMapHeader(walk.fieldCount)
        _ = try appendFields(walk, level, segment: segment)
    }

    private func appendArray(_ array: UnsafeRawBufferPointer, _ node: ProjectionTree.Node) throws(DocumentError) {
        var reader = MessagePackReader(array)
        let total: Int = (try? reader.readArrayHeader()) ?? 0
        var kept: Range<Int> = 0..<total
        if case .compute(let number) = node.action, case .slice(let skip, let count) = operators[Int(number)] {
            let start: Int = skip < 0 ? max(total + skip, 0) : min(skip, total)
            kept = start..<min(start + count, total)
        }
        copy.writeArrayHeader(kept.count)
        for index in 0..<kept.upperBound {
            guard let element = try? reader.readRawValue() else { break }
            if index >= kept.lowerBound { try append(element, node.children, segment: nil) }
        }
    }

    private func appendField(_ name: UnsafeRawBufferPointer, only element: UnsafeRawBufferPointer) {
        copy.writeString(bytes: name)
        copy.writeArrayHeader(1)
        copy.append(element)
    }

    private func positionalElement(of array: UnsafeRawBufferPointer, at segment: Int) throws(DocumentError)
        -> UnsafeRawBufferPointer
    {
        if let condition = positional!.conditions[segment], let element = try first(condition, in: array) { return element }
        throw Projection.refusal(
            "finds no element for '$' that satisfies all of the filter's conditions on the array: put them in $elemMatch",
            at: positional!.path)
    }

    private func first(_ condition: PositionalCondition, in array: UnsafeRawBufferPointer) throws(DocumentError)
        -> UnsafeRawBufferPointer?
    {
        work += array.count * condition.weight
        guard work <= Self.workMax else {
            throw DocumentError(
                .resultTooLarge, "'projection' has too many conditions, or too large patterns, for arrays of this size",
                details: [.init("field", "projection")])
        }
        return condition.firstElement(in: array)?.value
    }
}
