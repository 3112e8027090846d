import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaWire

/// The fields that an upsert takes from its filter for the new document: those for which the filter allows one value.
///
///     {"a": 1, "b.c": {"$eq": 2}, "n": {"$gt": 5}, "$and": [{"d": {"$in": [3]}}]}   ->   {"$set": {"a": 1, "b.c": 2, "d": 3}}
///
/// An equality is implied if it is written as `$in`, `$all` or `$or` with a single value or branch.
struct UpsertSeed {
    private struct Equality {
        let path: UnsafeRawBufferPointer
        let value: UnsafeRawBufferPointer
        let isImplied: Bool
    }

    /// The update that sets these fields on an empty document.
    let update: [UInt8]
    /// The value that the filter names for `_id`, as MessagePack; nil: none.
    let id: [UInt8]?
    /// Whether some of the fields come from implied equalities.
    let hasImplied: Bool
    /// The same for equivalent filters, whatever the order and the spelling of their equalities and the
    /// encoding of their numbers. Upserts with the same hash share a latch.
    let hash: UInt64

    /// The filter was compiled before. BAD_FILTER where it names two values for one field, unless one of
    /// them is implied: that one is left out.
    init(_ spec: FilterChangeSpec, takesImplied: Bool) throws(DocumentError) {
        var all: [Equality] = []
        Self.collect(spec.filter, isImplied: false, into: &all)
        hash = Set(all.map { Self.hash($0.value, at: Self.hash(path: $0.path), spec.collation) }).reduce(0, &+)
        if !takesImplied { all.removeAll(where: \.isImplied) }
        if spec.action == .replace {
            // A replacement takes only its key from the filter.
            all.removeAll { !Self.isWithinID($0.path) }
        }
        var fields: [Equality] = []
        for field in all {
            if fields.contains(where: { areEqual($0.path, field.path) && valuesAreEqual($0.value, field.value) }) { continue }
            if field.isImplied, all.contains(where: { Self.conflict(field, $0) }) { continue }
            if fields.contains(where: { Self.conflict(field, $0) }) {
                throw DocumentError(
                    .badFilter,
                    "Bad filter: cannot upsert, because it has two values for '\(field.path.text)'",
                    details: [.init("path", .string(field.path.text))])
            }
            fields.append(field)
        }
        hasImplied = fields.contains(where: \.isImplied)
        let parts: [Equality] = fields.filter { Self.isWithinID($0.path) }
        id = parts.isEmpty ? nil : Self.value(of: parts, depth: 1)
        fields.removeAll { Self.isWithinID($0.path) }
        let output = OutputBytes(capacity: 256)
        output.writeMapHeader(1)
        output.writeString("$set")
        output.writeMapHeader(fields.count)
        for field in fields {
            output.writeString(bytes: field.path)
            output.append(field.value)
        }
        update = Array(output.bytes)
    }

    private static func isWithinID(_ path: UnsafeRawBufferPointer) -> Bool {
        path.elementsEqual("_id".utf8) || path.starts(with: "_id.".utf8)
    }

    /// The value that equalities describe whose paths agree in `depth` segments and do not conflict:
    /// `{"_id.a": 1, "_id.b": 2}` is the object `{a: 1, b: 2}`, with its fields in that order.
    private static func value(of parts: [Equality], depth: Int) -> [UInt8] {
        var children: [(name: UnsafeRawBufferPointer, parts: [Equality])] = []
        for part in parts {
            let segments = part.path.split(separator: UInt8(ascii: "."), maxSplits: depth + 1)
            guard depth < segments.count else { return Array(part.value) }
            let name = UnsafeRawBufferPointer(rebasing: segments[depth])
            if let index = children.firstIndex(where: { areEqual($0.name, name) }) {
                children[index].parts.append(part)
            } else {
                children.append((name, [part]))
            }
        }
        let output = OutputBytes(capacity: 64)
        output.writeMapHeader(children.count)
        for child in children {
            output.writeString(bytes: child.name)
            output.append(value(of: child.parts, depth: depth + 1))
        }
        return withExtendedLifetime(output) { Array(output.bytes) }
    }

    // MARK: The hash

    private static func hash(path: UnsafeRawBufferPointer) -> UInt64 {
        path.split(separator: UInt8(ascii: ".")).reduce(0) { hash(UnsafeRawBufferPointer(rebasing: $1), seed: $0) }
    }

    /// A map counts as the sum of its fields, so `{"a": {"b": 1}}` and `{"a.b": 1}` have the same hash.
    private static func hash(_ value: UnsafeRawBufferPointer, at path: UInt64, _ collation: Collation) -> UInt64 {
        if var walk = FieldWalk(value), walk.fieldCount > 0 {
            var sum: UInt64 = 0
            while walk.next() { sum &+= hash(walk.value, at: hash(walk.name, seed: path), collation) }
            return sum
        }
        // Equal values have the same encoding as keys of an index.
        return withUnsafeTemporaryAllocation(of: UInt8.self, capacity: Int(NEXA_ORDER_BYTES_MAX)) { key in
            var isTruncated = false
            let count = nexa_order_collate(value.baseAddress, value.count, false, collation.code, key.baseAddress, &isTruncated)
            return nexa_xxh3(key.baseAddress, count, path)
        }
    }

    private static func hash(_ bytes: UnsafeRawBufferPointer, seed: UInt64) -> UInt64 {
        nexa_xxh3(bytes.baseAddress, bytes.count, seed)
    }

    // MARK: The key

    /// The key that the request names for the new document, in its filter or in its body; nil: none.
    /// BAD_REQUEST if its value cannot be an id.
    func newKey(_ spec: FilterChangeSpec) throws(DocumentError) -> [UInt8]? {
        if let id {
            guard let key: DocumentKey = id.withUnsafeBytes(DocumentKey.init(id:)) else {
                throw id.withUnsafeBytes { IncomingDocument.notAnID("_id", $0) }
            }
            return key.bytes
        }
        if spec.action == .replace { return try IncomingDocument(spec.body, spec.options).copyOfGivenKey() }
        return Self.id(ofUpdate: spec.body).flatMap(DocumentKey.init(id:))?.bytes
    }

    /// The id that an update sets as `_id`; nil: none.
    static func id(ofUpdate update: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        values("_id", in: update).first { DocumentKey.withKey(of: $0) { $0 != nil } }
    }

    /// Whether the effect of an update may depend on the key of the document.
    static func setsAnyID(_ update: UnsafeRawBufferPointer) -> Bool {
        !values("_id", in: update).isEmpty
    }

    private static func values(_ name: StaticString, in update: UnsafeRawBufferPointer) -> [UnsafeRawBufferPointer] {
        [update, findValue("$set", in: update), findValue("$setOnInsert", in: update)].compactMap {
            $0.flatMap { findValue(name, in: $0) }
        }
    }

    // MARK: The filter

    private static func collect(_ filter: UnsafeRawBufferPointer, isImplied: Bool, into fields: inout [Equality]) {
        guard var walk = FieldWalk(filter) else { return }
        while walk.next() {
            if walk.isNamed("$and") {
                for part in ArrayAddition.elements(of: walk.value) ?? [] { collect(part, isImplied: isImplied, into: &fields) }
            } else if walk.isNamed("$or") {
                if let part = onlyValue(of: walk.value) { collect(part, isImplied: true, into: &fields) }
            } else if walk.name.isOperatorName {
                continue
            } else if FilterCompiler.beginsWithOperator(walk.value) {
                collect(operators: walk.value, on: walk.name, isImplied: isImplied, into: &fields)
            } else if !FilterCompiler.isRegex(walk.value) {
                fields.append(Equality(path: walk.name, value: walk.value, isImplied: isImplied))
            }
        }
    }

    private static func collect(
        operators: UnsafeRawBufferPointer, on path: UnsafeRawBufferPointer, isImplied: Bool, into fields: inout [Equality]
    ) {
        guard var walk = FieldWalk(operators) else { return }
        while walk.next() {
            if walk.isNamed("$eq") {
                fields.append(Equality(path: path, value: walk.value, isImplied: isImplied))
            } else if walk.isNamed("$in") || walk.isNamed("$all"), let value = onlyValue(of: walk.value),
                !FilterCompiler.beginsWithOperator(value), !FilterCompiler.isRegex(value)
            {
                fields.append(Equality(path: path, value: value, isImplied: true))
            }
        }
    }

    /// The first element of an array whose elements are all equal.
    private static func onlyValue(of array: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        var reader = MessagePackReader(array)
        guard let count = try? reader.readArrayHeader(), count > 0, let first = try? reader.readRawValue() else { return nil }
        for _ in 1..<count {
            guard let other = try? reader.readRawValue(), valuesAreEqual(first, other) else { return nil }
        }
        return first
    }

    /// Whether one document cannot be given both values.
    private static func conflict(_ left: Equality, _ right: Equality) -> Bool {
        meet(left.path, right.path) && !(left.path.count == right.path.count && valuesAreEqual(left.value, right.value))
    }

    /// Whether two paths are the same one, or one leads through the other.
    private static func meet(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Bool {
        let (short, long) = left.count <= right.count ? (left, right) : (right, left)
        guard areEqual(short, UnsafeRawBufferPointer(rebasing: long[..<short.count])) else { return false }
        return short.count == long.count || long[short.count] == UInt8(ascii: ".")
    }
}
