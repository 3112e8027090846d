import CSupport

/// A set of the types of values, as `$type` in a filter and `bsonType` in a validator name them.
///
/// A stored integer has no declared width, so `long` is every integer, and `int` one that fits into
/// 32 bits. As in BSON, `binData` includes UUIDs and all other subtypes.
package struct ValueTypes: OptionSet, Sendable {
    /// Bits of `nexa_filter_type`.
    package let rawValue: UInt32

    package init(rawValue: UInt32) { self.rawValue = rawValue }

    private init(of types: nexa_filter_type...) { rawValue = types.reduce(0) { $0 | $1.rawValue } }

    package static let number = ValueTypes(
        of: NEXA_FILTER_TYPE_INT, NEXA_FILTER_TYPE_LONG, NEXA_FILTER_TYPE_DOUBLE, NEXA_FILTER_TYPE_DECIMAL)

    /// With MongoDB's names and numbers.
    static let named: [(name: String, number: Int64?, types: ValueTypes)] = [
        ("double", 1, ValueTypes(of: NEXA_FILTER_TYPE_DOUBLE)),
        ("string", 2, ValueTypes(of: NEXA_FILTER_TYPE_STRING)),
        ("object", 3, ValueTypes(of: NEXA_FILTER_TYPE_MAP)),
        ("array", 4, ValueTypes(of: NEXA_FILTER_TYPE_ARRAY)),
        ("binData", 5, ValueTypes(of: NEXA_FILTER_TYPE_BIN, NEXA_FILTER_TYPE_UUID, NEXA_FILTER_TYPE_SUBTYPED)),
        ("objectId", 7, ValueTypes(of: NEXA_FILTER_TYPE_OBJECT_ID)),
        ("bool", 8, ValueTypes(of: NEXA_FILTER_TYPE_BOOL)),
        ("date", 9, ValueTypes(of: NEXA_FILTER_TYPE_DATE)),
        ("null", 10, ValueTypes(of: NEXA_FILTER_TYPE_NULL)),
        ("regex", 11, ValueTypes(of: NEXA_FILTER_TYPE_REGEX)),
        ("int", 16, ValueTypes(of: NEXA_FILTER_TYPE_INT)),
        ("long", 18, ValueTypes(of: NEXA_FILTER_TYPE_INT, NEXA_FILTER_TYPE_LONG)),
        ("decimal", 19, ValueTypes(of: NEXA_FILTER_TYPE_DECIMAL)),
        ("number", nil, ValueTypes.number),
        ("uuid", nil, ValueTypes(of: NEXA_FILTER_TYPE_UUID)),
        ("ext", nil, ValueTypes(of: NEXA_FILTER_TYPE_EXT)),
    ]

    package init?(name: String) {
        guard let entry = Self.named.first(where: { $0.name == name }) else { return nil }
        self = entry.types
    }

    init?(number: Int64) {
        guard let entry = Self.named.first(where: { $0.number == number }) else { return nil }
        self = entry.types
    }

    /// What the name of these types meant up to release 1.1, whose partial indexes keep that
    /// meaning: `long` without the integers of 32 bits, and `binData` without other subtypes.
    var narrowed: ValueTypes {
        let isLong: Bool = self == ValueTypes(of: NEXA_FILTER_TYPE_INT, NEXA_FILTER_TYPE_LONG)
        return subtracting(ValueTypes(of: isLong ? NEXA_FILTER_TYPE_INT : NEXA_FILTER_TYPE_SUBTYPED))
    }

    /// Whether a MessagePack value has one of the types. An array does not stand for its elements.
    package func includes(_ value: UnsafeRawBufferPointer) -> Bool {
        nexa_filter_type_of(value.baseAddress, value.count) & rawValue != 0
    }
}
