// The divisibility and the equality of MessagePack values, as JSON Schema defines them.

import CSupport
import NexaDocumentModel
import NexaWire

/// The magnitude of a number as `coefficient × 10^exponent`, so that 19.99 is a multiple of 0.01.
/// A double is rounded to 15 digits, as in MongoDB.
struct SchemaNumber {
    private var coefficient: UInt128 = 0
    private var exponent: Int = 0
    private(set) var isFinite: Bool = true

    /// Nil if the value is no number.
    init?(_ value: UnsafeRawBufferPointer) {
        if let decimal = Decimal128(value) {
            (coefficient, exponent, isFinite) = (decimal.coefficient, decimal.exponent, decimal.isFinite)
            return
        }
        var reader = MessagePackReader(value)
        if reader.nextKind == .int {
            var unsigned: MessagePackReader = reader
            coefficient = UInt128((try? reader.readInt64().magnitude) ?? (try? unsigned.readUInt64()) ?? 0)
            return
        }
        guard reader.nextKind == .float, let number = (try? reader.readDouble())?.magnitude else { return nil }
        isFinite = number.isFinite
        guard isFinite, number > 0 else { return }
        // Scaled to 15 digits. Powers of ten up to 10^22 are exact, so ordinary numbers are rounded once.
        var scaled: Double = number
        while scaled < 1e14 || scaled >= 1e15 {
            let grows: Bool = scaled < 1e14
            var (power, digitCount): (Double, Int) = (10, 1)
            while digitCount < 22, grows ? scaled * power < 1e14 : scaled / power >= 1e15 {
                (power, digitCount) = (power * 10, digitCount + 1)
            }
            (scaled, exponent) = grows ? (scaled * power, exponent - digitCount) : (scaled / power, exponent + digitCount)
            if digitCount < 22 { break }
        }
        coefficient = UInt128(scaled.rounded(.toNearestOrEven))
    }

    /// `divisor` is finite and not 0.
    func isMultiple(of divisor: SchemaNumber) -> Bool {
        guard isFinite, coefficient != 0 else { return isFinite }
        var modulus: UInt128 = divisor.coefficient
        for _ in 0..<max(0, divisor.exponent - exponent) {
            if modulus > coefficient { return false }
            modulus *= 10
        }
        var remainder: UInt128 = coefficient % modulus
        // More tens than the modulus has bits add no factor that it contains.
        for _ in 0..<min(max(0, exponent - divisor.exponent), 128) where remainder != 0 { remainder = remainder * 10 % modulus }
        return remainder == 0
    }

    static func isNaN(_ value: UnsafeRawBufferPointer) -> Bool {
        var reader = MessagePackReader(value)
        return reader.nextKind == .float ? (try? reader.readDouble())?.isNaN == true : Decimal128(value)?.isNaN == true
    }
}

/// Equality for `enum` and `uniqueItems`: as in filters, except that the order of fields is ignored.
enum SchemaEquality {
    /// A longer array is checked with a hash table, which needs memory.
    private static let pairwiseCountMax: Int = 16

    static func contains(
        _ list: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, _ budget: WriteBudget
    ) throws(DocumentError) -> Bool {
        var reader = MessagePackReader(list)
        _ = try? reader.readArrayHeader()
        return try rest(of: reader, contains: value, budget)
    }

    static func areDistinct(_ array: UnsafeRawBufferPointer, _ budget: WriteBudget) throws(DocumentError) -> Bool {
        var reader = MessagePackReader(array)
        let count: Int = (try? reader.readArrayHeader()) ?? 0
        guard count > pairwiseCountMax else {
            while !reader.isAtEnd, let element = try? reader.readRawValue() {
                if try rest(of: reader, contains: element, budget) { return false }
            }
            return true
        }
        // An open-addressing table of the offsets of elements; 0 is free.
        let slotCount: Int = 2 * count
        try budget.reserve(.elements, slotCount * MemoryLayout<UInt32>.size)
        defer { budget.free(.elements) }
        var slots: [UInt32] = Array(repeating: 0, count: slotCount)
        while !reader.isAtEnd, let element = try? reader.readRawValue() {
            var slot = Int(try hash(element, budget) % UInt64(slotCount))
            while slots[slot] != 0 {
                var other = MessagePackReader(array, position: Int(slots[slot]))
                if try areEqual(element, (try? other.readRawValue()) ?? .none, budget) { return false }
                slot = (slot + 1) % slotCount
            }
            slots[slot] = UInt32(reader.position - element.count)
        }
        return true
    }

    private static func rest(
        of reader: MessagePackReader, contains value: UnsafeRawBufferPointer, _ budget: WriteBudget
    ) throws(DocumentError) -> Bool {
        var reader: MessagePackReader = reader
        while !reader.isAtEnd, let element = try? reader.readRawValue() {
            if try areEqual(element, value, budget) { return true }
        }
        return false
    }

    private static func areEqual(
        _ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer, _ budget: WriteBudget
    ) throws(DocumentError) -> Bool {
        try budget.spend(1 + left.count >> 10)
        if valuesAreEqual(left, right) { return true }
        if var fields = FieldWalk(left) {
            guard fields.fieldCount == FieldWalk(right)?.fieldCount else { return false }
            while fields.next() {
                try budget.spend(right.count >> 10)
                let found = nexa_mp_map_find(right.baseAddress, right.count, fields.name.baseAddress, fields.name.count)
                guard found.ptr != nil, try areEqual(fields.value, .init(start: found.ptr, count: found.len), budget) else {
                    return false
                }
            }
            return true
        }
        var (first, second): (MessagePackReader, MessagePackReader) = (MessagePackReader(left), MessagePackReader(right))
        guard first.nextKind == .array, second.nextKind == .array,
            (try? first.readArrayHeader()) == (try? second.readArrayHeader())
        else { return false }
        while !first.isAtEnd, let one = try? first.readRawValue(), let other = try? second.readRawValue() {
            guard try areEqual(one, other, budget) else { return false }
        }
        return true
    }

    /// Equal values have equal hashes: that of a scalar is taken from its encoding in an index.
    private static func hash(_ value: UnsafeRawBufferPointer, _ budget: WriteBudget) throws(DocumentError) -> UInt64 {
        try budget.spend(1 + value.count >> 10)
        var result: UInt64 = 0
        var reader = MessagePackReader(value)
        if var fields = FieldWalk(value) {
            while fields.next() {
                result &+= nexa_xxh3(fields.name.baseAddress, fields.name.count, try hash(fields.value, budget))
            }
        } else if reader.nextKind == .array, (try? reader.readArrayHeader()) != nil {
            while !reader.isAtEnd, let element = try? reader.readRawValue() {
                result = withUnsafeBytes(of: try hash(element, budget)) { nexa_xxh3($0.baseAddress, $0.count, result) }
            }
        } else {
            result = withUnsafeTemporaryAllocation(of: UInt8.self, capacity: Int(NEXA_ORDER_BYTES_MAX)) { encoded in
                var isCut: Bool = false
                let count: Int = nexa_order_encode(value.baseAddress, value.count, false, encoded.baseAddress, &isCut)
                return nexa_xxh3(encoded.baseAddress, count, 0)
            }
        }
        return result
    }
}
