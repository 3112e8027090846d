import CSupport
import NexaWire

/// Hashes values so that those that are equal in the order of `sort` have the same hash: 1 and 1.0, and equal strings with headers
/// of different lengths.
package struct ValueHash {
    /// Parts that are nested deeper are not hashed. Values that differ only there collide, which costs time but is not wrong.
    private static let depthMax = 100

    /// Random, so that clients cannot store values that collide.
    private let seed = UInt64.random(in: .min ... .max)
    private let collation: Collation

    package init(_ collation: Collation) { self.collation = collation }

    @inline(__always)
    package func callAsFunction(_ value: ValueBytes) -> UInt64 {
        guard value.count > 0 else { return seed }
        let tag = value[0]
        if tag & 0xE0 == 0xA0, collation.isBinary { return nexa_xxh3(value.baseAddress! + 1, value.count - 1, seed) }
        if let number = value.smallInteger { return mixed(UInt64(number)) }
        if tag == 0xCF { return mixed(UInt64(bigEndian: value.loadUnaligned(fromByteOffset: 1, as: UInt64.self))) }
        // A timestamp of whole seconds.
        if tag == 0xD6, value[1] == 0xFF {
            return mixed(UInt64(UInt32(bigEndian: value.loadUnaligned(fromByteOffset: 2, as: UInt32.self))))
        }
        return tag & 0xF0 == 0x80 ? container(value, 0) : other(value, 0)
    }

    package func mixed(_ bits: UInt64) -> UInt64 {
        var bits = bits ^ seed
        bits = (bits ^ (bits &>> 32)) &* 0xD6E8_FEB8_6659_FD93
        bits = (bits ^ (bits &>> 32)) &* 0xD6E8_FEB8_6659_FD93
        return bits ^ (bits &>> 32)
    }

    private func hash(_ number: Double) -> UInt64 {
        if let whole = Int64(exactly: number) { return mixed(UInt64(bitPattern: whole)) }
        if let whole = UInt64(exactly: number) { return mixed(whole) }
        return mixed((number.isNaN ? Double.nan : number).bitPattern)
    }

    /// That of the integer or double that it equals, else that of its digits without trailing zeros.
    private func hash(_ number: Decimal128, _ value: ValueBytes) -> UInt64 {
        guard number.isFinite, !number.isZero else { return hash(number.asDouble) }
        var (coefficient, exponent) = (number.coefficient, number.exponent)
        while coefficient % 10 == 0 { (coefficient, exponent) = (coefficient / 10, exponent + 1) }
        if exponent >= 0, let whole = number.truncated, UpdateNumber.integer(whole).inRange != nil {
            return mixed(UInt64(truncatingIfNeeded: whole))
        }
        // The fraction of a double ends in 5.
        if exponent >= 0 || coefficient % 10 == 5, case let near = number.asDouble {
            let isEqual = withUnsafeTemporaryAllocation(byteCount: UpdateNumber.byteCountMax, alignment: 1) { room in
                valuesAreEqual(
                    value, ValueBytes(start: room.baseAddress, count: UpdateNumber.float(near).write(to: room.baseAddress!)))
            }
            if isEqual { return hash(near) }
        }
        let high = UInt64(truncatingIfNeeded: coefficient >> 64) ^ UInt64(truncatingIfNeeded: exponent) << 49
        return mixed(mixed(UInt64(truncatingIfNeeded: coefficient)) ^ (number.isNegative ? ~high : high))
    }

    private func container(_ value: ValueBytes, _ depth: Int) -> UInt64 {
        @inline(__always) func hash(of part: ValueBytes) -> UInt64 {
            part.isMap || part.isArray ? other(part, depth + 1) : self(part)
        }
        guard var fields = FieldWalk(value) else {
            var (elements, result) = (ElementWalk(value), UInt64(6))
            while let element = elements.next() { result = mixed(result ^ hash(of: element)) }
            return result
        }
        var result: UInt64 = 7
        while fields.next() {
            // A short name and its length fit in a word.
            let name = fields.name
            let word =
                name.count < 8 ? name.reduce(UInt64(1)) { $0 << 8 | UInt64($1) } : nexa_xxh3(name.baseAddress, name.count, seed)
            result = mixed(result ^ word) &+ hash(of: fields.value)
        }
        return mixed(result)
    }

    @inline(never)
    private func other(_ value: ValueBytes, _ depth: Int) -> UInt64 {
        var reader = MessagePackReader(value)
        switch reader.nextKind {
        case .int, .float:
            switch UpdateNumber(value) {
            case .integer(let number)?: return mixed(UInt64(truncatingIfNeeded: number))
            case .float(let number)?: return hash(number)
            default: return 0
            }
        case .string:
            guard let text = try? reader.readStringBytes() else { return 0 }
            if collation.isBinary { return nexa_xxh3(text.baseAddress, text.count, seed) }
            return nexa_collation_hash(collation.code, text.baseAddress?.assumingMemoryBound(to: UInt8.self), text.count, seed)
        case .binary:
            guard let bytes = try? reader.readBinBytes() else { return 0 }
            return nexa_xxh3(bytes.baseAddress, bytes.count, ~seed)
        case .ext:
            if let number = Decimal128(value) { return hash(number, value) }
            guard let (type, bytes) = try? reader.readExt() else { return 0 }
            if type == -1, let time = Timestamp(bytes) {
                return mixed(UInt64(bitPattern: time.seconds) ^ UInt64(time.nanoseconds) << 34)
            }
            return nexa_xxh3(bytes.baseAddress, bytes.count, seed &+ UInt64(UInt8(bitPattern: type)))
        case .array, .map: return depth < Self.depthMax ? container(value, depth) : 5
        case .null, .bool, .reserved, nil: return mixed(UInt64(value[0]) << 8)
        }
    }
}
