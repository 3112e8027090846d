import NexaDocumentModel
import NexaDocuments
import NexaWire

/// The `projection` of a request, applied to a document's bytes: whole entries are copied, and
/// nested maps are entered only where a dotted path leads into them.
///
///     {"name": 1, "address.city": 1}       include:  root ─ _id, name, address ─ city
///     {"address": {"city": 1}}             as "address.city"
///     {"secret": 0}                         exclude:  root ─ secret
///     ["name", "age"]                       as include
///     {"tags": {"$slice": 3}}               see `ProjectionOperators`
///
/// `_id` is kept unless it is excluded. A dotted path enters the maps within arrays; other elements
/// are left out when including and kept when excluding.
package final class Projection: EventProjection {
    private static let pathCountMax = 1000
    private static let parentByteCountMax = 1024

    private let root: ProjectionTree
    private let isIncluding: Bool
    /// The computed fields that are included by name.
    private let named: ComputedFields
    private let operators: ProjectionOperators?

    /// The memory of the conditions of `$elemMatch` and `$`.
    package var byteCount: Int { operators?.byteCount ?? 0 }
    package var hasOperators: Bool { operators != nil }
    var hasPositional: Bool { operators?.hasPositional == true }
    /// The only top-level fields that it reads; nil: all.
    var fields: [[UInt8]]? { isIncluding && operators == nil ? root.nodes.map(\.name) : nil }
    /// Whether its conditions may take too long for an event loop.
    package var isCostly: Bool { operators?.weight ?? 0 > 32 }

    /// Nil if `bytes` ask for no projection. If `shape` leaves out `vector`, an excluding
    /// projection does so, too. `filter` is the request's, already checked, which the positional
    /// `$` needs. No bytes are kept.
    package static func compile(
        _ bytes: UnsafeRawBufferPointer, shape: DocumentShape, filter: UnsafeRawBufferPointer, collation: Collation = .binary
    ) throws(DocumentError) -> Projection? {
        var reader = MessagePackReader(bytes)
        switch reader.nextKind {
        case nil, .null:
            return nil
        case .array:
            var entries = Entries(filter: filter, collation: collation)
            try readList(&reader, into: &entries)
            try entries.operators?.seal()
            if entries.flags.isEmpty, entries.operators == nil { return nil }
            let paths: [FieldPath] = entries.flags.map(\.path)
            let keepsID: Bool = !namesPartOfID(paths) || paths.contains(where: \.isID)
            return try Projection(paths, isIncluding: true, keepsID: keepsID, shape, entries.operators)
        case .map:
            return try compileMap(&reader, shape, filter, collation)
        default:
            throw malformed()
        }
    }

    private static func compileMap(
        _ reader: inout MessagePackReader, _ shape: DocumentShape, _ filter: UnsafeRawBufferPointer, _ collation: Collation
    ) throws(DocumentError) -> Projection? {
        var included: [FieldPath] = []
        var excluded: [FieldPath] = []
        var keepsID: Bool?
        var entries = Entries(filter: filter, collation: collation)
        try readEntries(&reader, below: nil, into: &entries)
        for (path, isWanted) in entries.flags {
            if path.text.elementsEqual("_id".utf8) {
                keepsID = isWanted
            } else if isWanted {
                included.append(path)
            } else {
                excluded.append(path)
            }
        }
        let operators: ProjectionOperators? = entries.operators
        try operators?.seal()
        let includes: Bool = !included.isEmpty || operators?.hasPositional == true
        guard !includes || excluded.isEmpty else {
            throw DocumentError(
                .badRequest, "'projection' cannot mix inclusion and exclusion, except for '_id'",
                details: [.init("field", "projection")])
        }
        // Where no field decides, `$slice` keeps the other fields and `$elemMatch` drops them.
        if includes || (excluded.isEmpty && (keepsID == true || operators?.hasSlice == false)) {
            operators?.moveMatchesToEnd()
            return try Projection(included, isIncluding: true, keepsID: keepsID ?? !namesPartOfID(included), shape, operators)
        }
        if excluded.isEmpty && keepsID == nil && operators == nil { return nil }
        return try Projection(excluded, isIncluding: false, keepsID: keepsID ?? true, shape, operators)
    }

    /// `paths` are those of the fields to keep, or those to drop, without the paths of `operators`.
    private init(
        _ paths: [FieldPath], isIncluding: Bool, keepsID: Bool, _ shape: DocumentShape, _ operators: ProjectionOperators?
    ) throws(DocumentError) {
        let (action, operatorPaths) = (isIncluding ? ProjectionTree.Action.keep : .drop, operators?.paths ?? [])
        var root = ProjectionTree()
        if keepsID == isIncluding { root.set("_id", action) }
        for path in paths where !path.text.elementsEqual("_id".utf8) { try root.insert(path, action) }
        // An exclusion keeps these fields anyway, but they must not overlap with its own.
        var all = root
        for path in operatorPaths { try all.insert(path, .keep) }
        if isIncluding { root = all }
        if shape.contains(.dropsVector), !isIncluding, !operatorPaths.contains(where: { $0.text.elementsEqual("vector".utf8) }) {
            root.set("vector", .drop)
        }
        if shape.contains(.dropsTimes) {
            for path in paths + operatorPaths {
                let name = String(decoding: path.name(0), as: UTF8.self)
                if FilterSubject.storedTimeNames.contains(name) { throw StoredLayout.reservedName(name, .badRequest) }
            }
            if !isIncluding {
                root.set("_created_at", .drop)
                root.set("_updated_at", .drop)
            }
        }
        (self.root, self.isIncluding, self.operators) = (root, isIncluding, operators)
        let included: ComputedFields = Self.computedFields(paths).union(Self.computedFields(operatorPaths))
        named = isIncluding ? included.intersection(ComputedFields(availableIn: shape)) : []
    }

    /// Such a path takes the place of the whole `_id`, which a projection otherwise keeps.
    private static func namesPartOfID(_ paths: [FieldPath]) -> Bool { paths.contains { $0.text.starts(with: "_id.".utf8) } }

    private static func computedFields(_ paths: [FieldPath]) -> ComputedFields {
        paths.reduce([]) { $0.union(ComputedFields(path: $1.text)) }
    }

    // MARK: Application

    /// Appends the projected document as one map. Only operators throw, and then nothing is
    /// appended.
    @inline(__always)
    package func append(_ document: DocumentView, to output: OutputBytes, shape: DocumentShape) throws(DocumentError) {
        guard let operators else { return appendMap(document, to: output, shape: shape) }
        try append(document, operators, to: output, shape: shape)
    }

    @inline(never)
    private func append(
        _ document: DocumentView, _ operators: ProjectionOperators, to output: OutputBytes, shape: DocumentShape
    ) throws(DocumentError) {
        do throws(DocumentError) {
            try operators.apply(to: document) { appendMap($0, to: output, shape: shape) }
        } catch {
            throw DocumentError(
                error.code, error.message, details: error.details + [.init("id", MessagePackValue(key: document.key))])
        }
    }

    /// For a projection without operators.
    package func appendEvent(_ document: DocumentView, to output: OutputBytes, shape: DocumentShape) {
        precondition(operators == nil, "operators can fail")
        appendMap(document, to: output, shape: shape)
    }

    package func keeps(_ name: UnsafeRawBufferPointer) -> Bool {
        root.find(name).map { isIncluding || root.nodes[$0].action == .enter } ?? !isIncluding
    }

    /// Throws what `append` would throw.
    func check(_ document: DocumentView) throws(DocumentError) {
        if let operators, operators.weight > 0 { try operators.apply(to: document) { _ in } }
    }

    private func appendMap(_ document: DocumentView, to output: OutputBytes, shape: DocumentShape) {
        guard let walk = FieldWalk(document.bytes) else { return output.append(document.bytes) }
        let addsRevision =
            shape.contains(.addsRevision) || (named.contains(.revision) && named.missing(from: document).contains(.revision))
        let extra = addsRevision ? 1 : 0
        let mark = MapHeaderMark(output, countMax: bound(walk, root) + extra)
        let count = appendFields(walk, root, isTop: true, to: output)
        if addsRevision {
            output.writeString("_rev")
            output.writeUInt(document.revision)
        }
        mark.patch(output, count: count + extra)
    }

    private func bound(_ walk: FieldWalk, _ level: ProjectionTree) -> Int {
        isIncluding ? min(walk.fieldCount, level.nodes.count) : walk.fieldCount
    }

    private func appendFields(_ start: FieldWalk, _ level: ProjectionTree, isTop: Bool = false, to output: OutputBytes) -> Int {
        var walk = start
        var count = 0
        let countMax = isIncluding ? level.nodes.count : .max
        while count < countMax, walk.next() {
            guard let node = level.find(walk.name) else {
                if !isIncluding {
                    if isTop { output.appendZoned(entry: walk.entry) } else { output.append(walk.entry) }
                    count += 1
                }
                continue
            }
            let isEntered: Bool = level.nodes[node].action == .enter
            if isEntered, walk.value.isMap || walk.value.isArray {
                output.writeString(bytes: walk.name)
                appendPart(of: walk.value, level.nodes[node].children, to: output)
            } else {
                // A path into a scalar neither includes nor excludes it.
                guard isEntered != isIncluding else { continue }
                if isTop { output.appendZoned(entry: walk.entry) } else { output.append(walk.entry) }
            }
            count += 1
        }
        return count
    }

    /// Appends a value that the paths lead into.
    private func appendPart(of value: UnsafeRawBufferPointer, _ level: ProjectionTree, to output: OutputBytes) {
        if let walk = FieldWalk(value) {
            let mark = MapHeaderMark(output, countMax: bound(walk, level))
            mark.patch(output, count: appendFields(walk, level, to: output))
            return
        }
        guard value.isArray else { return output.append(value) }
        let start = output.writeOpenArrayHeader()
        var (elements, kept) = (ElementWalk(value), 0)
        while let element = elements.next() {
            guard element.isMap || element.isArray || !isIncluding else { continue }
            appendPart(of: element, level, to: output)
            kept += 1
        }
        output.patchArrayHeader(at: start, count: kept)
    }

    // MARK: Reading the request

    /// The paths of a request, with nested maps flattened.
    private struct Entries {
        let filter: UnsafeRawBufferPointer
        let collation: Collation
        var flags: [(path: FieldPath, isWanted: Bool)] = []
        var operators: ProjectionOperators?
        var count: Int = 0

        mutating func makeOperators() -> ProjectionOperators {
            if operators == nil { operators = ProjectionOperators(collation) }
            return operators!
        }

        mutating func add(_ path: FieldPath, isWanted: Bool) throws(DocumentError) {
            guard isPositional(path) else { return flags.append((path, isWanted)) }
            guard isWanted, let array = path.text.dropLast(2).withUnsafeBytes({ FieldPath($0) }) else {
                throw refusal("cannot exclude with the positional '$'", at: path)
            }
            try makeOperators().addPositional(at: array, filter: filter)
        }
    }

    private static func readList(_ reader: inout MessagePackReader, into entries: inout Entries) throws(DocumentError) {
        guard let count = try? reader.readArrayHeader() else { throw malformed() }
        guard count <= pathCountMax else { throw tooMany() }
        for _ in 0..<count {
            guard let name = try? reader.readStringBytes() else { throw malformed() }
            try entries.add(try makePath(name, below: nil), isWanted: true)
        }
    }

    /// The limit on the segments of a path bounds the recursion.
    private static func readEntries(
        _ reader: inout MessagePackReader, below parent: FieldPath?, into entries: inout Entries
    ) throws(DocumentError) {
        guard let count = try? reader.readMapHeader() else { throw malformed() }
        if let parent, count == 0 { throw refusal("takes 1 or 0 for a field, not an empty object", at: parent) }
        for _ in 0..<count {
            guard entries.count < pathCountMax else { throw tooMany() }
            guard let name = try? reader.readStringBytes() else { throw malformed() }
            if let parent, name.first == UInt8(ascii: "$") {
                try readOperator(name.text, &reader, isAlone: count == 1, at: parent, into: &entries)
                continue
            }
            let path = try makePath(name, below: parent)
            if reader.nextKind == .map, !isPositional(path) {
                try readEntries(&reader, below: path, into: &entries)
                continue
            }
            guard let flag: Bool = (try? reader.readBool()) ?? (try? reader.readDouble()).map({ $0 != 0 }) else {
                throw refusal("takes 1 or 0 for a field, no expressions", at: path)
            }
            entries.count += 1
            try entries.add(path, isWanted: flag)
        }
    }

    private static func readOperator(
        _ name: String, _ reader: inout MessagePackReader, isAlone: Bool, at path: FieldPath, into entries: inout Entries
    ) throws(DocumentError) {
        if name == "$meta" { throw .noMeta(in: "projection") }
        guard name == "$slice" || name == "$elemMatch" else {
            throw refusal(
                "takes $slice and $elemMatch, but no operators such as \(printable(name, characterCountMax: 100))", at: path)
        }
        guard isAlone, let operand = try? reader.readRawValue() else {
            throw refusal("takes \(name) only as the single field of its object", at: path)
        }
        entries.count += 1
        let operators: ProjectionOperators = entries.makeOperators()
        try name == "$slice" ? operators.addSlice(operand, at: path) : operators.addElemMatch(operand, at: path)
    }

    private static func isPositional(_ path: FieldPath) -> Bool {
        path.segmentCount > 1 && path.name(path.segmentCount - 1).elementsEqual("$".utf8)
    }

    private static func makePath(_ name: UnsafeRawBufferPointer, below parent: FieldPath?) throws(DocumentError) -> FieldPath {
        let path: FieldPath
        if let parent {
            // Each nested path copies its parent, so a small request could otherwise take much
            // memory.
            guard parent.text.count <= parentByteCountMax else {
                throw refusal("nests objects only below paths of at most \(parentByteCountMax) bytes", at: parent)
            }
            let text: [UInt8] = parent.text + [UInt8(ascii: ".")] + Array(name)
            path = try text.span.withUnsafeBytes { text throws(DocumentError) in
                try FieldPath(request: text, field: "projection")
            }
        } else {
            path = try FieldPath(request: name, field: "projection")
        }
        guard !(1..<path.segmentCount).dropLast().contains(where: { path.name($0).elementsEqual("$".utf8) }) else {
            throw refusal("takes the positional '$' only at the end of a path", at: path)
        }
        return path
    }

    static func refusal(_ reason: String, at path: FieldPath) -> DocumentError {
        let text = printable(String(decoding: path.text, as: UTF8.self), characterCountMax: 100)
        return DocumentError(.badRequest, "'projection' \(reason)", details: [.init("path", .string(text))])
    }

    private static func malformed() -> DocumentError {
        DocumentError(
            .badRequest, "'projection' must be {field: 1 or 0} or an array of fields", details: [.init("field", "projection")]
        )
    }

    private static func tooMany() -> DocumentError {
        DocumentError(
            .badRequest, "'projection' names at most \(pathCountMax) fields", details: [.init("field", "projection")])
    }
}

/// A map header whose count is known only after the entries: wide enough for the most there can be.
package struct MapHeaderMark {
    private let offset: Int
    private let countMax: Int

    package init(_ output: OutputBytes, countMax: Int) {
        offset = output.byteCount
        self.countMax = countMax
        if countMax < 16 {
            output.appendU8(0x80)
        } else if countMax < 1 << 16 {
            output.appendU8(0xDE)
            output.appendBE(UInt16(0))
        } else {
            output.appendU8(0xDF)
            output.appendBE(UInt32(0))
        }
    }

    package func patch(_ output: OutputBytes, count: Int) {
        precondition(count <= countMax)
        if countMax < 16 {
            output.storeBE(0x80 | UInt8(count), at: offset)
        } else if countMax < 1 << 16 {
            output.storeBE(UInt16(count), at: offset + 1)
        } else {
            output.storeBE(UInt32(count), at: offset + 1)
        }
    }
}
