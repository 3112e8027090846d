import NexaWire

/// The `sort` of a request, compiled: at most eight paths with a direction each.
///
///     "age"   "-age"   {"age": -1, "name": 1}   [["age", -1], ["name", "asc"]]
///
/// Order of values: `nexa_mp_collate`. A missing field sorts as null, an array by its smallest (descending: largest) element.
package struct SortSpec: Sendable {
    package static let keyCountMax = 8

    package struct Key: Sendable {
        package let path: FieldPath
        package let isDescending: Bool
        /// Only in an index: the field is `2dsphere`, and its values are `GeoKey`s.
        package let isSpherical: Bool

        package init(path: FieldPath, isDescending: Bool, isSpherical: Bool = false) {
            self.isSpherical = isSpherical
            self.path = path
            self.isDescending = isDescending
        }

        /// Ascending `_id`: documents with equal values come so anyway.
        package var isDocumentKey: Bool { !isDescending && path.text == Array("_id".utf8) }
    }

    package private(set) var keys: [Key] = []
    package private(set) var collation: Collation = .binary

    /// No fields: the order of the documents' keys.
    package init(keys: [Key], collation: Collation = .binary) { (self.keys, self.collation) = (keys, collation) }

    /// Nil if `bytes` ask for no order.
    package init?(_ bytes: UnsafeRawBufferPointer, collation: Collation = .binary) throws(DocumentError) {
        try self.init(fields: bytes)
        self.collation = collation
        // Read as the name of a field, MongoDB's insertion order would silently sort nothing.
        guard !keys.contains(where: { $0.path.text.elementsEqual("$natural".utf8) }) else {
            throw DocumentError(
                .badRequest, "'sort' does not support $natural: sort by '_id' or '_created_at'",
                details: [.init("field", "sort")])
        }
    }

    /// The fields of a sort or an index; nil if there are none.
    package init?(fields bytes: UnsafeRawBufferPointer) throws(DocumentError) {
        var reader = MessagePackReader(bytes)
        switch reader.nextKind {
        case nil, .null: return nil
        case .string: try append(signed: Self.text(&reader))
        case .map: try readMap(&reader)
        case .array: try readList(&reader)
        default: throw Self.malformed()
        }
        if keys.isEmpty { return nil }
    }

    /// The order that a scan has anyway: keys are unique, so nothing after an ascending `_id` matters.
    package var isKeyOrder: Bool { keys.first.map { $0.isDocumentKey && collation.isBinary } ?? true }

    /// The computed fields that the keys would name, were they all available.
    package var computedFields: ComputedFields { keys.reduce([]) { $0.union(ComputedFields(path: $1.path.text)) } }

    private mutating func readMap(_ reader: inout MessagePackReader) throws(DocumentError) {
        guard let count = try? reader.readMapHeader() else { throw Self.malformed() }
        for _ in 0..<count {
            let name = try Self.text(&reader)
            try append(name, isDescending: Self.direction(&reader))
        }
    }

    private mutating func readList(_ reader: inout MessagePackReader) throws(DocumentError) {
        guard let count = try? reader.readArrayHeader() else { throw Self.malformed() }
        for _ in 0..<count {
            if reader.nextKind == .string {
                try append(signed: Self.text(&reader))
            } else {
                guard let parts = try? reader.readArrayHeader(), parts == 2 else { throw Self.malformed() }
                let name = try Self.text(&reader)
                try append(name, isDescending: Self.direction(&reader))
            }
        }
    }

    private mutating func append(signed text: UnsafeRawBufferPointer) throws(DocumentError) {
        let isDescending = text.first == UInt8(ascii: "-")
        try append(isDescending ? UnsafeRawBufferPointer(rebasing: text[1...]) : text, isDescending: isDescending)
    }

    private mutating func append(_ path: UnsafeRawBufferPointer, isDescending: Bool) throws(DocumentError) {
        guard keys.count < Self.keyCountMax else {
            throw DocumentError(.badRequest, "'sort' has at most \(Self.keyCountMax) fields", details: [.init("field", "sort")])
        }
        keys.append(Key(path: try FieldPath(request: path, field: "sort"), isDescending: isDescending))
    }

    private static func text(_ reader: inout MessagePackReader) throws(DocumentError) -> UnsafeRawBufferPointer {
        guard let text = try? reader.readStringBytes() else { throw malformed() }
        return text
    }

    /// 1, "asc": ascending; -1, "desc": descending.
    private static func direction(_ reader: inout MessagePackReader) throws(DocumentError) -> Bool {
        if reader.nextKind == .string {
            switch try text(&reader).text {
            case "asc": return false
            case "desc": return true
            default: throw malformed()
            }
        }
        if reader.nextKind == .map, let value = try? reader.readRawValue() {
            throw findValue("$meta", in: value) == nil ? malformed() : .noMeta(in: "sort")
        }
        switch try? reader.readInt64() {
        case 1: return false
        case -1: return true
        default: throw malformed()
        }
    }

    private static func malformed() -> DocumentError {
        DocumentError(
            .badRequest,
            "'sort' must be {field: 1 or -1}, an array of [field, 1 or -1], or a field such as \"age\" or \"-age\"",
            details: [.init("field", "sort")])
    }
}

extension DocumentError {
    /// The refusal of MongoDB's `{$meta: "textScore"}` in this field of a request.
    package static func noMeta(in field: String) -> DocumentError {
        DocumentError(
            .badRequest,
            "'\(field)' does not support $meta: $text only filters. For scores and the best matches first, "
                + "use TEXT_SEARCH or begin a pipeline with $textSearch", details: [.init("field", .string(field))])
    }
}
