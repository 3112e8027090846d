import NexaWire

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

// Decimals, UUIDs and ObjectIds as the node stores them.

/// A value that is stored as a MessagePack extension, and is a string in other formats.
protocol ExtensionValue: Codable, LosslessStringConvertible, DirectlyEncodable, DirectlyDecodable {
    init?(_ typed: TypedValue)
    var typed: TypedValue { get }
}

extension ExtensionValue {
    func encodeDirectly(into output: OutputBytes) { typed.value.encode(into: output) }

    static func decodeDirectly(from reader: inout MessagePackReader) throws(MessagePackError) -> Self? {
        let start = reader.position
        guard let value = TypedValue(try reader.readRawValue()).flatMap({ Self($0) }) else {
            throw MessagePackError(.wrongType, at: start)
        }
        return value
    }

    init(textFrom decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        guard let value = Self(try container.decode(String.self)) else {
            throw DecodingError.dataCorruptedError(in: container, debugDescription: "not a valid string for a \(Self.self)")
        }
        self = value
    }
}

/// An exact decimal number of up to 34 digits. Two are equal if they have the same digits: 1.0 is not 1.00.
public struct DecimalValue: Sendable, Hashable, Codable, LosslessStringConvertible, ExtensionValue {
    private let low: UInt64
    private let high: UInt64

    /// Nil unless the text is a number of at most 34 digits.
    public init?(_ text: String) {
        guard let number = Decimal128(text: text) else { return nil }
        self.init(TypedValue.decimal(number))
    }

    /// Nil for a number of more than 34 digits.
    public init?(exactly number: Decimal) { self.init(number.description) }

    /// Nil for a value that `Decimal` cannot hold, such as an infinity.
    public var decimal: Decimal? {
        if description == "NaN" { return .nan }
        return Decimal128(low: low, high: high).isFinite ? Decimal(string: description) : nil
    }
    public var description: String { typed.text }

    public init(from decoder: any Decoder) throws { try self.init(textFrom: decoder) }
    public func encode(to encoder: any Encoder) throws { try description.encode(to: encoder) }

    init?(_ typed: TypedValue) {
        guard case .decimal(let number) = typed else { return nil }
        (low, high) = (number.low, number.high)
    }

    var typed: TypedValue { .decimal(Decimal128(low: low, high: high)) }
}

/// A UUID that is stored in 16 bytes.
public struct UUIDValue: Sendable, Hashable, Codable, LosslessStringConvertible, ExtensionValue {
    public var uuid: UUID

    public init(_ uuid: UUID = UUID()) { self.uuid = uuid }

    public init?(_ text: String) {
        guard let uuid = UUID(uuidString: text) else { return nil }
        self.uuid = uuid
    }

    public var description: String { typed.text }

    public init(from decoder: any Decoder) throws { try self.init(textFrom: decoder) }
    public func encode(to encoder: any Encoder) throws { try description.encode(to: encoder) }

    init?(_ typed: TypedValue) {
        guard case .uuid(let bytes) = typed else { return nil }
        uuid = UUID(uuid: bytes.withUnsafeBytes { $0.loadUnaligned(as: uuid_t.self) })
    }

    var typed: TypedValue { .uuid(withUnsafeBytes(of: uuid.uuid) { Array($0) }) }
}

/// MongoDB's ObjectId: 12 bytes that begin with the second of their creation.
public struct ObjectID: Sendable, Hashable, Codable, LosslessStringConvertible, ExtensionValue {
    public let bytes: [UInt8]

    /// A new one, greater than all that this process has created before.
    public init() {
        bytes = ObjectIDSequence.next(at: UInt32(truncatingIfNeeded: Int64(Date().timeIntervalSince1970)))
    }

    /// From 24 hexadecimal digits.
    public init?(_ text: String) {
        guard let typed = TypedValue(objectID: text) else { return nil }
        self.init(typed)
    }

    public var description: String { typed.text }

    public init(from decoder: any Decoder) throws { try self.init(textFrom: decoder) }
    public func encode(to encoder: any Encoder) throws { try description.encode(to: encoder) }

    init?(_ typed: TypedValue) {
        guard case .objectID(let bytes) = typed else { return nil }
        self.bytes = bytes
    }

    var typed: TypedValue { .objectID(bytes) }
}

extension DocumentValue {
    public static func decimal(_ value: DecimalValue) -> DocumentValue { DocumentValue(typed: value.typed) }
    public static func uuid(_ value: UUID) -> DocumentValue { DocumentValue(typed: UUIDValue(value).typed) }
    public static func objectID(_ value: ObjectID) -> DocumentValue { DocumentValue(typed: value.typed) }

    /// In a filter it matches strings. The options are among the letters i, m, s and x.
    public static func regex(_ pattern: String, options: String = "") -> DocumentValue {
        DocumentValue(typed: .regex(pattern: pattern, options: String(options.sorted())))
    }

    public var decimalValue: DecimalValue? { typed.flatMap { DecimalValue($0) } }
    public var uuidValue: UUID? { typed.flatMap { UUIDValue($0) }?.uuid }
    public var objectIDValue: ObjectID? { typed.flatMap { ObjectID($0) } }

    private init(typed: TypedValue) {
        guard case .ext(let type, let body) = typed.value else { preconditionFailure("a typed value must be an extension") }
        self = .ext(type, body)
    }

    private var typed: TypedValue? {
        guard case .ext(let type, let body) = self else { return nil }
        return body.withUnsafeBytes { TypedValue(type: type, body: $0) }
    }
}
