/// What the Extended JSON specification calls a type wrapper object, such as `{"$oid": "..."}`: the
/// JSON of a `TypedValue`, in a request that does not keep types.
///
/// The same text is stored in three ways: a client or `keep_types` stores the typed value, the shell
/// and an import its conversion, and HTTP the object itself. A condition has to match all of them.
package struct TypeWrapper {
    package enum Representation: Sendable { case converted, typed }

    package let typed: TypedValue
    private let object: MessagePackValue

    /// Nil for any other value, and for a malformed wrapper.
    package init?(_ value: MessagePackValue) {
        guard let typed = Self.read(value, MongoTypes.keptValue) else { return nil }
        (self.typed, object) = (typed, value)
    }

    /// A string, a double, or the object for a regular expression. Throws if no double has the digits
    /// of a decimal.
    func conversion() throws(JSONError) -> MessagePackValue {
        guard case .decimal = typed else { return isRegex ? object : .string(typed.text) }
        do throws(MongoTypes.Fault) {
            return try MongoTypes.decimal(object["$numberDecimal"]?.stringValue ?? "") ?? typed.value
        } catch {
            throw JSONError(message: error.reason, line: 1, column: 1)
        }
    }

    /// Nil unless the type is one of ids.
    package var key: DocumentKey? { if case .decimal = typed { nil } else { DocumentKey(typed.value) } }

    /// Converted, typed and as written; a representation that does not exist is omitted.
    var representations: [MessagePackValue] {
        ((try? conversion()).map { [$0] } ?? []) + [typed.value] + (isRegex ? [] : [object])
    }

    var isRegex: Bool { if case .regex = typed { true } else { false } }

    /// A decimal without a conversion has only its typed representation.
    package func value(_ representation: Representation) -> MessagePackValue {
        representation == .typed ? typed.value : (try? conversion()) ?? typed.value
    }

    /// The bound that treats a decimal and its double as equal: the smaller of the two for `>=` and
    /// `<`, the larger for `>` and `<=`. No other double lies between them. Nil for other types. For
    /// what is stored and so cannot have a bound for each type: validators and index filters.
    func bound(isLower: Bool) -> MessagePackValue? {
        guard case .decimal = typed else { return nil }
        let (converted, exact) = (value(.converted), value(.typed))
        let order = Self.compare(converted, exact)
        return order == 0 || (order < 0) == isLower ? converted : exact
    }

    /// True for a decimal such as 2.5, which a double holds exactly.
    var equalsConversion: Bool { Self.compare(value(.converted), typed.value) == 0 }

    static func compare(_ left: MessagePackValue, _ right: MessagePackValue) -> Int {
        Int(left.encoded().withUnsafeBytes { bytes in right.encoded().withUnsafeBytes { compareValues(bytes, $0) } })
    }

    // MARK: Values that contain wrappers

    package static func occurs(in value: MessagePackValue) -> Bool {
        if let elements = value.arrayValue { return elements.contains(where: occurs) }
        return TypeWrapper(value) != nil || value.mapValue?.contains { occurs(in: $0.value) } == true
    }

    static func resolving(_ value: MessagePackValue, as representation: Representation) -> MessagePackValue {
        TypeWrapper(value)?.value(representation) ?? value.mapChildren { resolving($0, as: representation) }
    }

    /// The distinct values that `value` stands for: converted, typed and as written, in this order.
    static func representations(of value: MessagePackValue) -> [MessagePackValue] {
        if let wrapper = TypeWrapper(value) { return wrapper.representations }
        guard occurs(in: value) else { return [value] }
        return [resolving(value, as: .converted), resolving(value, as: .typed), value].distinct()
    }

    /// Whether the array `list` holds the representations of one value.
    package static func areRepresentations(_ list: UnsafeRawBufferPointer) -> Bool {
        var reader = MessagePackReader(list)
        guard let count = try? reader.readArrayHeader(), (2...3).contains(count),
            let members = (try? MessagePackValue(decoding: list))?.arrayValue
        else { return false }
        return MessagePackValue.array(representations(of: members[count - 1])).encoded()
            == MessagePackValue.array(members).encoded()
    }

    /// Whether `object` is the Extended JSON of `value`.
    package static func spells(_ object: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) -> Bool {
        var reader = MessagePackReader(object)
        guard let typed = TypedValue(value), let count = try? reader.readMapHeader(), let key = try? reader.readString()
        else { return false }
        return MongoTypes.keptValue(key, reader, entryCount: count)?.value == typed.value
    }

    /// Applies a function of `MongoTypes` to a map whose first key names a type.
    static func read<Result>(_ value: MessagePackValue, _ body: (String, MessagePackReader, Int) -> Result?) -> Result? {
        guard let entries = value.mapValue, (1...2).contains(entries.count), let key = entries[0].key.stringValue,
            key.utf8.first == UInt8(ascii: "$"), Array(key.utf8).withUnsafeBytes(MongoTypes.isTypeName)
        else { return nil }
        return value.encoded().withUnsafeBytes { bytes in
            var reader = MessagePackReader(bytes, position: 1)
            return (try? reader.skipValue()).flatMap { body(key, reader, entries.count) }
        }
    }
}

extension MessagePackValue {
    /// Replaces the elements of an array, or the values of a map.
    func mapChildren<Failure>(_ body: (Self) throws(Failure) -> Self) throws(Failure) -> Self {
        if let elements = arrayValue { return .array(try elements.map(body)) }
        return try mapValues { _, value throws(Failure) in try body(value) }
    }

    /// Replaces the values of a map, given their keys.
    func mapValues<Failure>(_ body: (String, Self) throws(Failure) -> Self) throws(Failure) -> Self {
        guard let entries = mapValue else { return self }
        return .map(
            try entries.map { entry throws(Failure) in
                Entry(key: entry.key, value: try body(entry.key.stringValue ?? "", entry.value))
            })
    }
}

extension [MessagePackValue] {
    /// Compares encodings, because NaN is not equal to itself.
    func distinct() -> Self {
        var seen: Set<[UInt8]> = []
        return filter { seen.insert($0.encoded()).inserted }
    }
}
