import NexaDocumentModel
import NexaWire

/// The `projection` of a request, compiled to a tree of names, and its application to bytes: whole entries are copied, nested
/// maps are entered only where a dotted path leads into them.
///
///     {"name": 1, "address.city": 1}       include:  root ─ _id, name, address ─ city
///     {"address": {"city": 1}}             as "address.city"
///     {"secret": 0}                         exclude:  root ─ secret
///     ["name", "age"]                       as include
///
/// `_id` is kept unless it is excluded. A dotted path enters the maps within arrays; other elements are left out when
/// including and kept when excluding.
package final class Projection: Sendable {
    static let pathCountMax = 1000
    private static let parentByteCountMax = 1024

    private let root: ProjectionLevel
    private let isIncluding: Bool
    /// Whether the plain dialect's `id` may be put in front of a document that has none.
    private let allowsID: Bool
    /// The computed fields that are included by name.
    private let named: ComputedFields

    /// Nil if `bytes` ask for no projection. If `shape` leaves out `vector`, an excluding projection does so, too.
    package static func compile(_ bytes: UnsafeRawBufferPointer, shape: DocumentShape) throws(DocumentError) -> Projection? {
        var reader = MessagePackReader(bytes)
        switch reader.nextKind {
        case nil, .null:
            return nil
        case .array:
            let paths = try readList(&reader)
            return paths.isEmpty ? nil : try Projection(including: paths, keepsID: true)
        case .map:
            return try compileMap(&reader, shape)
        default:
            throw malformed()
        }
    }

    private static func compileMap(_ reader: inout MessagePackReader, _ shape: DocumentShape) throws(DocumentError) -> Projection?
    {
        var included: [FieldPath] = []
        var excluded: [FieldPath] = []
        var keepsID: Bool?
        var flags: [(path: FieldPath, isWanted: Bool)] = []
        try readFlags(&reader, below: nil, into: &flags)
        for (path, isWanted) in flags {
            if path.text.elementsEqual("_id".utf8) {
                keepsID = isWanted
            } else if isWanted {
                included.append(path)
            } else {
                excluded.append(path)
            }
        }
        guard included.isEmpty || excluded.isEmpty else {
            throw DocumentError(
                .badRequest, "'projection' cannot mix inclusion and exclusion, except for '_id'",
                details: [.init("field", "projection")])
        }
        if !included.isEmpty || (excluded.isEmpty && keepsID == true) {
            return try Projection(including: included, keepsID: keepsID ?? true)
        }
        if excluded.isEmpty && keepsID == nil { return nil }
        return try Projection(excluding: excluded, keepsID: keepsID ?? true, shape: shape)
    }

    private init(including paths: [FieldPath], keepsID: Bool) throws(DocumentError) {
        var root = ProjectionLevel()
        if keepsID { root.append("_id") }
        for path in paths where !(keepsID && path.text == Array("_id".utf8)) { try root.insert(path) }
        root.seal()
        self.root = root
        isIncluding = true
        named = paths.reduce([]) { $0.union(ComputedFields(path: $1.text)) }
        allowsID = keepsID || named.contains(.id)
    }

    private init(excluding paths: [FieldPath], keepsID: Bool, shape: DocumentShape) throws(DocumentError) {
        var root = ProjectionLevel()
        if !keepsID { root.append("_id") }
        for path in paths { try root.insert(path) }
        if shape.contains(.dropsVector) { root.append("vector") }
        root.seal()
        self.root = root
        isIncluding = false
        named = []
        allowsID = keepsID && !root.nodes.contains { $0.name == Array("id".utf8) && $0.isLeaf }
    }

    // MARK: Application

    /// Appends the projected document as one map.
    package func append(_ document: DocumentView, to output: OutputBytes, shape: DocumentShape) {
        guard let walk = FieldWalk(document.bytes) else { return output.append(document.bytes) }
        let addsID = allowsID && shape.contains(.addsID) && !document.flags.contains(.ownID)
        let addsRevision =
            shape.contains(.addsRevision) || (named.contains(.revision) && named.missing(from: document).contains(.revision))
        let extra = (addsID ? 1 : 0) + (addsRevision ? 1 : 0)
        let mark = MapHeaderMark(output, countMax: bound(walk, root) + extra)
        if addsID {
            output.writeString("id")
            output.writeString(bytes: document.key)
        }
        let count = appendFields(walk, root, to: output)
        if addsRevision {
            output.writeString("_rev")
            output.writeUInt(document.lsn)
        }
        mark.patch(output, count: count + extra)
    }

    private func bound(_ walk: FieldWalk, _ level: ProjectionLevel) -> Int {
        isIncluding ? min(walk.fieldCount, level.nodes.count) : walk.fieldCount
    }

    private func appendFields(_ start: FieldWalk, _ level: ProjectionLevel, to output: OutputBytes) -> Int {
        var walk = start
        var count = 0
        while walk.next() {
            guard let node = level.find(walk.name) else {
                if !isIncluding {
                    output.append(walk.entry)
                    count += 1
                }
                continue
            }
            if level.nodes[node].isLeaf {
                guard isIncluding else { continue }
                output.append(walk.entry)
            } else {
                guard Self.isContainer(walk.value) || !isIncluding else { continue }
                output.writeString(bytes: walk.name)
                appendPart(of: walk.value, level.nodes[node].children, to: output)
            }
            count += 1
        }
        return count
    }

    /// Appends a value that the paths lead into.
    private func appendPart(of value: UnsafeRawBufferPointer, _ level: ProjectionLevel, to output: OutputBytes) {
        if let walk = FieldWalk(value) {
            let mark = MapHeaderMark(output, countMax: bound(walk, level))
            mark.patch(output, count: appendFields(walk, level, to: output))
            return
        }
        var reader = MessagePackReader(value)
        guard let count = try? reader.readArrayHeader() else { return output.append(value) }
        let start = output.writeOpenArrayHeader()
        var kept = 0
        for _ in 0..<count {
            guard let element = try? reader.readRawValue() else { break }
            if !Self.isContainer(element) && isIncluding { continue }
            appendPart(of: element, level, to: output)
            kept += 1
        }
        output.patchArrayHeader(at: start, count: kept)
    }

    private static func isContainer(_ value: UnsafeRawBufferPointer) -> Bool {
        switch value.first {
        case .some(0x80...0x9F), 0xDC, 0xDD, 0xDE, 0xDF: true
        default: false
        }
    }

    // MARK: Reading the request

    private static func readList(_ reader: inout MessagePackReader) throws(DocumentError) -> [FieldPath] {
        guard let count = try? reader.readArrayHeader() else { throw malformed() }
        guard count <= pathCountMax else { throw tooMany() }
        var paths: [FieldPath] = []
        for _ in 0..<count {
            guard let name = try? reader.readStringBytes() else { throw malformed() }
            paths.append(try makePath(name, below: nil))
        }
        return paths
    }

    /// Flattens nested maps into dotted paths. The limit on the segments of a path bounds the recursion.
    private static func readFlags(
        _ reader: inout MessagePackReader, below parent: FieldPath?, into flags: inout [(path: FieldPath, isWanted: Bool)]
    ) throws(DocumentError) {
        guard let count = try? reader.readMapHeader() else { throw malformed() }
        if let parent, count == 0 { throw refusal("takes 1 or 0 for a field, not an empty object", at: parent) }
        for _ in 0..<count {
            guard flags.count < pathCountMax else { throw tooMany() }
            guard let name = try? reader.readStringBytes() else { throw malformed() }
            if parent != nil, name.elementsEqual("$meta".utf8) { throw .noMeta(in: "projection") }
            if let parent, name.first == UInt8(ascii: "$") {
                throw refusal(
                    "takes 1 or 0 for a field, no operators such as \(printable(name.text, characterCountMax: 100))", at: parent)
            }
            let path = try makePath(name, below: parent)
            if reader.nextKind == .map {
                try readFlags(&reader, below: path, into: &flags)
            } else if let flag = try? reader.readBool() {
                flags.append((path, flag))
            } else if let number = try? reader.readDouble() {
                flags.append((path, number != 0))
            } else {
                throw refusal("takes 1 or 0 for a field, no expressions", at: path)
            }
        }
    }

    private static func makePath(_ name: UnsafeRawBufferPointer, below parent: FieldPath?) throws(DocumentError) -> FieldPath {
        let path: FieldPath
        if let parent {
            // Each nested path copies its parent, so a small request could otherwise take much memory.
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
        guard !(1..<path.segmentCount).contains(where: { path.name($0).elementsEqual("$".utf8) }) else {
            throw refusal("does not support the positional operator '$': use $filter in an aggregation", at: path)
        }
        return path
    }

    private static func refusal(_ reason: String, at path: FieldPath) -> DocumentError {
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
