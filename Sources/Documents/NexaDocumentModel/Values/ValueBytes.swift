import CSupport
import NexaWire

/// The MessagePack bytes of one value of a pipeline; no bytes: a missing field.
package typealias ValueBytes = UnsafeRawBufferPointer

/// The values that are encoded as a single byte. They lie in one constant table, so they need no scratch memory.
package struct SingleByteValues {
    /// 256 bytes, each at its own number; never freed.
    private static let table: UInt = {
        let table = UnsafeMutableRawPointer.allocate(byteCount: 256, alignment: 16)
        for byte in 0..<256 { table.storeBytes(of: UInt8(byte), toByteOffset: byte, as: UInt8.self) }
        return UInt(bitPattern: table)
    }()

    private let base = UnsafeRawPointer(bitPattern: Self.table)!

    package init() {}

    @inline(__always)
    package subscript(_ byte: UInt8) -> ValueBytes { ValueBytes(start: base + Int(byte), count: 1) }

    package var null: ValueBytes { self[0xC0] }
    package var emptyArray: ValueBytes { self[0x90] }
    package var emptyMap: ValueBytes { self[0x80] }
    package var emptyText: ValueBytes { self[0xA0] }
    package func bool(_ value: Bool) -> ValueBytes { self[value ? 0xC3 : 0xC2] }
}

extension UnsafeRawBufferPointer {

    @inline(__always)
    package var isMap: Bool { count > 0 && (self[0] & 0xF0 == 0x80 || self[0] == 0xDE || self[0] == 0xDF) }

    @inline(__always)
    package var isArray: Bool { count > 0 && (self[0] & 0xF0 == 0x90 || self[0] == 0xDC || self[0] == 0xDD) }

    /// An empty array has one of three headers: a stage that rewrites an array uses the longest.
    @inline(__always)
    package var isEmptyArray: Bool { count <= 5 && isArray && ElementWalk(self).remaining == 0 }

    /// An unsigned integer of at most 32 bits, as most numbers are; nil for other encodings.
    @inline(__always)
    package var smallInteger: Int? {
        switch (count, first) {
        case (1, let tag?) where tag < 0x80: Int(tag)
        case (2, 0xCC): Int(self[1])
        case (3, 0xCD): Int(UInt16(bigEndian: loadUnaligned(fromByteOffset: 1, as: UInt16.self)))
        case (5, 0xCE): Int(UInt32(bigEndian: loadUnaligned(fromByteOffset: 1, as: UInt32.self)))
        default: nil
        }
    }

    /// Compares two small integers without a call.
    @inline(__always)
    package func smallDifference(_ other: ValueBytes) -> Int? {
        if let left: Int = smallInteger, let right: Int = other.smallInteger { left - right } else { nil }
    }

    /// The value as a condition: null, missing, false and 0 are false, all others true.
    package var isTrue: Bool {
        guard count > 0 else { return false }
        switch self[0] {
        case 0x00, 0xC0, 0xC2: return false
        case 0xC7...0xD3: return UpdateNumber(self).map { !$0.isZero } ?? true
        default: return true
        }
    }

    /// The name that `$type` has for the type of the value.
    package var typeName: StaticString {
        switch kind {
        case nil: "missing"
        case .null: "null"
        case .bool: "bool"
        case .int: Self.isShort(self) ? "int" : "long"
        case .float: "double"
        case .string: "string"
        case .binary: "binData"
        case .array: "array"
        case .map: "object"
        case .ext where nexa_filter_type_of(baseAddress, count) & NEXA_FILTER_TYPE_SUBTYPED.rawValue != 0: "binData"
        case .ext, .reserved: nexa_mp_class(baseAddress, count) == 8 ? "date" : TypedValue(self)?.typeName ?? "ext"
        }
    }

    /// Whether an integer has at most 32 bits.
    private static func isShort(_ value: ValueBytes) -> Bool {
        var reader = MessagePackReader(value)
        return (try? reader.readInt64()).map { Int32(exactly: $0) != nil } ?? false
    }
}
