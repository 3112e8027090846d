import CSupport
import NexaWire

/// Decodes encoded values (`nexa_order_encode`) for people, in EXPLAIN. Values that compare equal have the same encoding: 1 may
/// have been 1.0. A decimal is shown as a double near it.
package struct EncodedValueReader {
    private let bytes: [UInt8]
    package private(set) var position = 0
    /// Strings are sort keys, which do not tell their text.
    private let isCollated: Bool

    /// Reads the value at `position`. A truncated value ends before its hash, which is not data.
    package init(_ bytes: [UInt8], from position: Int = 0, isDescending: Bool = false, isCollated: Bool = false) {
        self.isCollated = isCollated
        self.bytes = bytes.prefix(position + Int(NEXA_ORDER_BYTES_KEPT)).map { isDescending ? ~$0 : $0 }
        self.position = position
    }

    /// The next value; nil where the bytes end within it or are invalid.
    package mutating func next() -> MessagePackValue? {
        guard let kind = byte() else { return nil }
        switch nexa_order_kind(UInt32(kind)) {
        case NEXA_ORDER_NOWHERE, NEXA_ORDER_NULL: return .null
        case NEXA_ORDER_NAN: return .double(.nan)
        case NEXA_ORDER_ZERO: return 0
        case NEXA_ORDER_NEGATIVE: return number(flip: 0xFF)
        case NEXA_ORDER_POSITIVE: return number(flip: 0)
        case NEXA_ORDER_STRING where isCollated:
            return text().map {
                ["$sortKey": .string($0.map { String($0 >> 4, radix: 16) + String($0 & 15, radix: 16) }.joined())]
            }
        case NEXA_ORDER_STRING: return text().map { .string(String(decoding: $0, as: UTF8.self)) }
        case NEXA_ORDER_BIN: return text().map { .binary($0) }
        case NEXA_ORDER_FALSE: return false
        case NEXA_ORDER_TRUE: return true
        case NEXA_ORDER_TIMESTAMP: return timestamp()
        case NEXA_ORDER_EXT: return byte().flatMap { type in text().map { .ext(Int8(bitPattern: type ^ 0x80), $0) } }
        case NEXA_ORDER_ARRAY: return array()
        case NEXA_ORDER_MAP: return map()
        default: return nil
        }
    }

    private mutating func byte() -> UInt8? {
        guard position < bytes.count else { return nil }
        position += 1
        return bytes[position - 1]
    }

    /// The beginning of a text that the remaining bytes have; nil if they are no text.
    package var textBeginning: [UInt8]? {
        guard position < bytes.count, UInt32(bytes[position]) == NEXA_ORDER_STRING.rawValue else { return nil }
        var rest = EncodedValueReader(bytes + [0], from: position + 1)
        return rest.text()
    }

    private mutating func text() -> [UInt8]? {
        var text: [UInt8] = []
        while let byte = byte() {
            switch byte {
            case 0: return text
            case 1: text.append((self.byte() ?? 1) &- 1)
            default: text.append(byte)
            }
        }
        return nil
    }

    private mutating func number(flip: UInt8) -> MessagePackValue? {
        var bits: UInt128 = 0
        var shift = 121
        while let byte = byte() {
            let byte = byte ^ flip
            if shift >= 0 { bits |= UInt128(byte >> 1) << UInt128(shift) }
            shift -= 7
            if byte & 1 == 0 { return Self.number(bits, isNegative: flip != 0) }
        }
        return nil
    }

    private static func number(_ bits: UInt128, isNegative: Bool) -> MessagePackValue {
        let exponent = Int(truncatingIfNeeded: bits >> 116) - 1075
        let mantissa = UInt64(truncatingIfNeeded: bits >> 53) | 1 << 63
        if exponent == 1024 { return .double(isNegative ? -.infinity : .infinity) }
        if (0...63).contains(exponent), bits.trailingZeroBitCount >= 116 - exponent {
            let magnitude = mantissa >> UInt64(63 - exponent)
            if !isNegative { return Int64(exactly: magnitude).map { .int($0) } ?? .uint(magnitude) }
            if magnitude <= 1 << 63 { return .int(Int64(truncatingIfNeeded: 0 &- magnitude)) }
        }
        let value = Double(sign: .plus, exponent: exponent - 63, significand: Double(mantissa))
        return .double(isNegative ? -value : value)
    }

    private mutating func timestamp() -> MessagePackValue? {
        guard bytes.count - position >= 12 else { return nil }
        let seconds = bytes[position..<position + 8].reduce(0) { $0 << 8 | UInt64($1) } ^ 1 << 63
        let nanoseconds = bytes[position + 8..<position + 12].reduce(0) { $0 << 8 | UInt32($1) }
        guard nanoseconds < 1_000_000_000 else { return nil }
        position += 12
        return .ext(-1, Timestamp(seconds: Int64(bitPattern: seconds), nanoseconds: nanoseconds).body)
    }

    private mutating func array() -> MessagePackValue? {
        var elements: [MessagePackValue] = []
        while position < bytes.count {
            if bytes[position] == 0 {
                position += 1
                return .array(elements)
            }
            guard let element = next() else { return nil }
            elements.append(element)
        }
        return nil
    }

    private mutating func map() -> MessagePackValue? {
        var entries: [MessagePackValue.Entry] = []
        while let valueClass = byte() {
            if valueClass == 0 { return .map(entries) }
            guard let name = text(), let value = next() else { return nil }
            entries.append(.init(String(decoding: name, as: UTF8.self), value))
        }
        return nil
    }
}
