import CSupport
import NexaDocumentModel
import NexaWire

/// The definition of an index, as CREATE_INDEX gives it.
package struct IndexDefinition: Sendable {
    /// What `long` and `binData` mean in the filter; see `ValueTypes.narrowed`.
    package enum TypeNames: Sendable {
        /// The filter matches the same documents either way.
        case irrelevant
        /// Release 1.1 or an earlier one has created the index. It keeps that meaning until it is
        /// rebuilt, because its entries depend on it.
        case narrow
        /// As in queries. It needs cluster version 2.0.
        case wide
    }

    package static let nameByteCountMax = 255

    package let name: String
    package let keys: [SortSpec.Key]
    /// No two documents may have the same values.
    package let isUnique: Bool
    /// Documents that have none of the fields have no entry.
    package let isSparse: Bool
    /// The filter whose matches alone have entries, as MessagePack; nil: all documents have.
    package let filter: [UInt8]?
    /// The seconds after the date in the field at which a document expires; nil: documents never expire.
    package let expireAfter: Int64?
    /// Of the strings in the entries and in `filter`.
    package let collation: Collation
    /// Format 2: the entries have `EntryTypes`. It is no part of the definition's identity.
    package let hasTypes: Bool
    /// As bits, the fields that have a type byte: those at the top level, except for `_id`.
    let typedFields: UInt32
    /// No part of the identity.
    package private(set) var typeNames: TypeNames = .irrelevant
    /// MongoDB's option, which its listings return and its builds ignore. No part of the identity.
    package var background: Bool?

    /// A definition from a request: `keys` as in `sort`. BAD_REQUEST and BAD_FILTER name what is wrong.
    package init(
        keys: UnsafeRawBufferPointer, name: String? = nil, isUnique: Bool = false, isSparse: Bool = false,
        filter: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0), expireAfter: Int64? = nil,
        collation: Collation = .binary
    ) throws(DocumentError) {
        let keys = try Self.keys(keys)
        var filter = try CompiledFilter.compile(filter, limits: .storedFilter).matchesEverything ? nil : Array(filter)
        if let value = filter?.withUnsafeBytes({ try? MessagePackValue(decoding: $0) }) {
            filter = try Self.withStoredTimes(value).encoded()
        }
        if isUnique, keys.contains(where: \.isSpherical) { throw Self.refusal("unique", "A 2dsphere index cannot be 'unique'") }
        let name: String = try Self.name(name, derivedFrom: Self.name(of: keys))
        if let expireAfter { try Self.check(expireAfter: expireAfter, keys, collation) }
        self.init(
            name: name, keys: keys, isUnique: isUnique, isSparse: isSparse, filter: filter,
            expireAfter: expireAfter, collation: collation,
            hasTypes: Self.canHaveTypes(keys, collation))
        if try dependsOnTypeNames() { typeNames = .wide }
    }

    private init(
        name: String, keys: [SortSpec.Key], isUnique: Bool, isSparse: Bool, filter: [UInt8]?, expireAfter: Int64?,
        collation: Collation, hasTypes: Bool
    ) {
        self.name = name
        self.keys = keys
        self.isUnique = isUnique
        self.isSparse = isSparse
        self.filter = filter
        self.expireAfter = expireAfter
        self.collation = collation
        self.hasTypes = hasTypes
        typedFields = keys.indices.reduce(0) { bits, field in
            let path = keys[field].path
            return hasTypes && path.segmentCount == 1 && !path.text.elementsEqual("_id".utf8) ? bits | 1 << field : bits
        }
    }

    /// The filter of a partial index is stored and compares bytes, in every version that maintains the
    /// index. So it refuses the operands that only a query converts (`TimeOperand`), and a time that
    /// is written as reads show it loses its `Z`.
    private static func withStoredTimes(_ value: MessagePackValue, field: String? = nil) throws(DocumentError) -> MessagePackValue
    {
        switch value {
        case .array(var values):
            for place in values.indices { values[place] = try withStoredTimes(values[place], field: field) }
            return .array(values)
        case .map(var entries):
            for (place, entry) in entries.enumerated() {
                guard let name = entry.key.stringValue, name != "$regex", name != "$elemMatch" else { continue }
                if name.hasPrefix("$") {
                    entries[place] = .init(name, try withStoredTimes(entry.value, field: field))
                } else if FilterSubject.storedTimeNames.contains(name) {
                    entries[place] = .init(name, try withStoredTimes(entry.value, field: name))
                }
            }
            return .map(entries)
        default:
            guard let field else { return value }
            let converted = value.encoded().withUnsafeBytes { operand in
                operand.timestamp
                    ?? operand.textBytes.flatMap(Timestamp.parse).flatMap { ($0.offset ?? 0) == 0 ? nil : $0.instant }
            }
            guard let converted else {
                guard let text = value.stringValue, text.utf8.count == TimestampFormatter.byteCount + 1, text.hasSuffix("Z")
                else { return value }
                return .string(String(text.dropLast()))
            }
            throw refusal(
                "filters",
                "The filter of an index compares '\(field)' as a string in UTC: write \"\(TimestampFormatter.text(of: converted))\""
            )
        }
    }

    /// The `entries` of the index that a request with these fields creates. They differ from those
    /// of an index whose filter release 1.1 or an earlier one has stored with the `Z` of a time.
    package static func normalized(_ fields: MessagePackValue) throws(DocumentError) -> MessagePackValue {
        guard case .map(var entries) = fields else { return fields }
        for (place, entry) in entries.enumerated() where entry.key == "filters" {
            entries[place] = .init("filters", try withStoredTimes(entry.value))
        }
        return .map(entries)
    }

    func with(expireAfter: Int64?) -> IndexDefinition {
        var definition = IndexDefinition(
            name: name, keys: keys, isUnique: isUnique, isSparse: isSparse, filter: filter, expireAfter: expireAfter,
            collation: collation, hasTypes: hasTypes)
        definition.background = background
        definition.typeNames = typeNames
        return definition
    }

    private static func canHaveTypes(_ keys: [SortSpec.Key], _ collation: Collation) -> Bool {
        collation.isBinary && !keys.contains(where: \.isSpherical)
    }

    /// The definition that replaces a narrow one.
    var widened: IndexDefinition {
        var definition = IndexDefinition(
            name: name, keys: keys, isUnique: isUnique, isSparse: isSparse, filter: filter, expireAfter: expireAfter,
            collation: collation, hasTypes: Self.canHaveTypes(keys, collation))
        definition.background = background
        definition.typeNames = .wide
        return definition
    }

    static func check(expireAfter: Int64, _ keys: [SortSpec.Key], _ collation: Collation) throws(DocumentError) {
        // `TTLSweep` finds dates that are strings by their bytes.
        guard collation.isBinary else { throw Collation.refusal("is not supported in a TTL index ('expire_after')") }
        guard keys.count == 1 else { throw refusal("expire_after", "A TTL index ('expire_after') must have one field, a date") }
        guard !keys[0].isSpherical else { throw refusal("expire_after", "A 2dsphere index has no TTL ('expire_after')") }
        guard (0...expireAfterMax).contains(expireAfter) else {
            throw refusal("expire_after", "'expire_after' must be 0 to \(expireAfterMax) seconds")
        }
    }

    /// A hundred years.
    private static let expireAfterMax: Int64 = 3_155_760_000

    private static func keys(_ bytes: UnsafeRawBufferPointer) throws(DocumentError) -> [SortSpec.Key] {
        let spec: SortSpec?
        do throws(DocumentError) { spec = try SortSpec(indexFields: bytes) } catch {
            if error.details.contains(where: { $0.key == "kind" }) { throw error }
            throw refusal(
                "keys",
                "'keys' must be {field: 1 or -1}, [[field, 1 or -1], ...] or a field name, at most \(SortSpec.keyCountMax)"
                    + "; one field may be \"2dsphere\"")
        }
        guard let keys = spec?.keys else { throw refusal("keys", "'keys' names no field") }
        let paths = keys.map(\.path.text)
        guard Set(paths).count == paths.count else { throw refusal("keys", "'keys' names a field twice") }
        return keys
    }

    /// The name of an index: `name`, or the start of `derived`, which is made from its fields. A field
    /// can give that a control character, and a cut within a character up to two more bytes. It is
    /// still accepted as `name`, so that every index can be created from its own definition.
    package static func name(_ name: String?, derivedFrom derived: String) throws(DocumentError) -> String {
        let standard = String(decoding: derived.utf8.prefix(nameByteCountMax), as: UTF8.self)
        guard let name, !name.utf8.elementsEqual(standard.utf8) else { return standard }
        let isValid =
            (1...nameByteCountMax).contains(name.utf8.count) && name != noIndexName && !name.utf8.contains { $0 < 0x20 }
        guard isValid else {
            throw refusal(
                "name", "An index name must be 1 to \(nameByteCountMax) bytes, without control characters, and not 'none'")
        }
        return name
    }

    /// It has entries only for documents with a point, and serves only geospatial conditions.
    package var isGeospatial: Bool { keys.contains(where: \.isSpherical) }

    /// The `hint` with which a request asks for a scan of the collection, without an index.
    package static let noIndexName = "none"

    private static func name(of keys: [SortSpec.Key]) -> String {
        keys.map {
            String(decoding: $0.path.text, as: UTF8.self) + ($0.isSpherical ? "_2dsphere" : $0.isDescending ? "_-1" : "_1")
        }
        .joined(separator: "_")
    }

    private static func refusal(_ field: StaticString, _ message: String) -> DocumentError {
        DocumentError(.badRequest, message, details: [.init("field", .string("\(field)"))])
    }

    // MARK: As MessagePack

    /// The definition as requests give it.
    package var entries: [MessagePackValue.Entry] { identity + (background.map { [.init("background", .bool($0))] } ?? []) }

    private var identity: [MessagePackValue.Entry] {
        let keys = keys.map { key in
            MessagePackValue.array([.string(String(decoding: key.path.text, as: UTF8.self)), key.direction])
        }
        var entries: [MessagePackValue.Entry] = [.init("name", .string(name)), .init("keys", .array(keys))]
        if isUnique { entries.append(.init("unique", true)) }
        if isSparse { entries.append(.init("sparse", true)) }
        if let filter, let value = filter.withUnsafeBytes({ try? MessagePackValue(decoding: $0) }) {
            entries.append(.init("filters", value))
        }
        if let expireAfter { entries.append(.init("expire_after", .int(expireAfter))) }
        return entries + collation.entries
    }

    package func compileFilter() throws(DocumentError) -> CompiledFilter? { try compileFilter(typeNames) }

    private func compileFilter(_ typeNames: TypeNames) throws(DocumentError) -> CompiledFilter? {
        var limits = FilterLimits.storedFilter
        limits.hasNarrowTypes = typeNames == .narrow
        return try filter.map { filter throws(DocumentError) in
            try filter.span.withUnsafeBytes { bytes throws(DocumentError) in
                try CompiledFilter.compile(bytes, collation: collation, limits: limits)
            }
        }
    }

    /// The two programs can differ only in the operands of `$type`.
    private func dependsOnTypeNames() throws(DocumentError) -> Bool {
        guard let narrow = try compileFilter(.narrow), let wide = try compileFilter(.wide) else { return false }
        return withExtendedLifetime((narrow, wide)) {
            (0..<Int(wide.program.node_count)).contains { narrow.program.nodes[$0].operand != wide.program.nodes[$0].operand }
        }
    }

    /// In the catalog, the keys of an index with a collation, with types or with wide type names have
    /// another name. An older release then refuses the store, instead of maintaining the entries by
    /// its own rules.
    package var storedEntries: [MessagePackValue.Entry] {
        let name: String =
            (typeNames == .wide ? "wide_" : "") + (hasTypes ? "typed_keys" : collation.isBinary ? "keys" : "collated_keys")
        return entries.map { $0.key == "keys" ? .init(name, $0.value) : $0 }
    }

    /// The definition in a catalog entry; nil if it is none.
    package init?(stored map: MessagePackValue) {
        let keyNames: [String] = ["typed_keys", "keys", "collated_keys", "wide_typed_keys", "wide_keys", "wide_collated_keys"]
        guard let name = map["name"]?.stringValue, let keyName = keyNames.first(where: { map[$0] != nil }),
            let keys = map[keyName]?.encoded()
        else { return nil }
        guard (0...Self.expireAfterMax).contains(map["expire_after"]?.intValue ?? 0) else { return nil }
        let spec = keys.withUnsafeBytes { try? SortSpec(indexFields: $0) }
        guard let spec, let collation = try? Collation(map["collation"] ?? ["locale": "simple"]) else { return nil }
        self.init(
            name: name, keys: spec.keys, isUnique: map["unique"]?.boolValue ?? false, isSparse: map["sparse"]?.boolValue ?? false,
            filter: map["filters"]?.encoded(), expireAfter: map["expire_after"]?.intValue, collation: collation,
            hasTypes: keyName.hasSuffix("typed_keys"))
        background = map["background"]?.boolValue
        // An entry whose filter does not compile is malformed, and is reported as damage.
        guard let dependsOnNames: Bool = try? dependsOnTypeNames() else { return nil }
        if dependsOnNames { typeNames = keyName.hasPrefix("wide_") ? .wide : .narrow }
    }
}

extension IndexDefinition: Equatable {
    package static func == (left: IndexDefinition, right: IndexDefinition) -> Bool { left.identity == right.identity }
}
