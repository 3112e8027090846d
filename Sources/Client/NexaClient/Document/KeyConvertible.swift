import NexaWire

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// A value that can be the `_id` of a document: a string, a number, `Data`, a `Date`, a UUID
/// or an ``ObjectID``. `7` and `"7"` are different keys. An object or a Boolean is given as a
/// ``DocumentValue``. Your own type of key can conform, too.
public protocol KeyConvertible: Sendable {
    /// The key as a document has it in `_id`.
    var keyValue: DocumentValue { get }
}

extension KeyConvertible where Self: FixedWidthInteger {
    public var keyValue: DocumentValue {
        Int64(exactly: self).map { .int($0) } ?? UInt64(exactly: self).map { .uint($0) } ?? .null
    }
}

extension Int: KeyConvertible {}
extension Int32: KeyConvertible {}
extension Int64: KeyConvertible {}
extension UInt: KeyConvertible {}
extension UInt32: KeyConvertible {}
extension UInt64: KeyConvertible {}

extension String: KeyConvertible {
    public var keyValue: DocumentValue { .string(self) }
}

extension Double: KeyConvertible {
    public var keyValue: DocumentValue { .double(self) }
}

extension DecimalValue: KeyConvertible {
    public var keyValue: DocumentValue { .decimal(self) }
}

extension Data: KeyConvertible {
    public var keyValue: DocumentValue { .binary(Array(self)) }
}

extension Date: KeyConvertible {
    public var keyValue: DocumentValue {
        let output = OutputBytes(capacity: 16)
        guard (try? encodeDirectly(into: output)) != nil else { return .null }
        return output.withUnsafeBytes { bytes in
            var reader = MessagePackReader(bytes)
            return (try? DocumentValue.decode(from: &reader)) ?? .null
        }
    }
}

extension UUID: KeyConvertible {
    public var keyValue: DocumentValue { .uuid(self) }
}

extension UUIDValue: KeyConvertible {
    public var keyValue: DocumentValue { .uuid(uuid) }
}

extension ObjectID: KeyConvertible {
    public var keyValue: DocumentValue { .objectID(self) }
}

/// A request refuses a value of another type than a key has.
extension DocumentValue: KeyConvertible {
    public var keyValue: DocumentValue { self }

    /// A string as it is, and another key with its type: "7" for the integer 7 would be the key of
    /// another document. Nil for a value that is no key.
    var keyText: String? {
        switch self {
        case .string(let text): text
        case .int(let number): "Long('\(number)')"
        case .uint(let number): "Long('\(number)')"
        default:
            uuidValue.map { "UUID('\(UUIDValue($0))')" } ?? objectIDValue.map { "ObjectId('\($0)')" }
                ?? documentKey.map { "EJSON(\($0))" }
        }
    }

    /// Nil for a value that is no key.
    var documentKey: DocumentKey? {
        let output = OutputBytes(capacity: 64)
        encode(into: output)
        return output.withUnsafeBytes(DocumentKey.init(id:))
    }
}
