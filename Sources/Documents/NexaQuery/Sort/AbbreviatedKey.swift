import NexaDocumentModel
import NexaWire

/// A fixed-size summary of a sort's first value, which decides most comparisons without reading the
/// records. Where it decides, it agrees with the full comparison.
///
///     value = | kind, 2 bits | the leading 62 bits of a number or a date, in their order |
///
/// Other values have kind 0 and no bits. Values of different kinds are left to the full comparison.
package struct AbbreviatedKey: BitwiseCopyable {
    private static var kindShift: UInt64 { 62 }

    private var value: UInt64 = 0
    /// Orders records with equal values; 0: unknown, or `value` has lost bits.
    private var tie: UInt64 = 0

    package init() {}

    /// Loses no bits, so `isBefore` is nil only for equal keys.
    @inline(__always)
    init(_ key: UInt64) { (value, tie) = (key >> 2, key & 3 + 1) }

    @inline(__always)
    package init(_ bytes: UnsafeRawBufferPointer, isDescending: Bool = false, tie: UInt64 = 0) {
        guard let tag: UInt8 = bytes.first, tag & 0xE0 != 0xA0 else { return }
        let isExact: Bool
        switch UpdateNumber(bytes) {
        case .integer(let wide):
            guard let whole = Int64(exactly: wide) else { return }
            isExact = setNumber(Double(whole)) && whole.magnitude <= 1 << 53
        case .float(let number):
            guard !number.isNaN else { return }
            isExact = setNumber(number)
        case .decimal: return
        case nil:
            guard let date: Timestamp = bytes.timestamp, date.seconds.magnitude < 1 << 41 else { return }
            value = 2 << Self.kindShift | UInt64(date.seconds + 1 << 41) << 20 | UInt64(date.nanoseconds) / 1000
            isExact = date.nanoseconds % 1000 == 0
        }
        if isDescending { value ^= 1 << Self.kindShift - 1 }
        if isExact { self.tie = tie }
    }

    /// Returns whether no bits were lost. Adding zero turns -0.0 into 0.0, which it equals.
    @inline(__always)
    private mutating func setNumber(_ number: Double) -> Bool {
        let bits: UInt64 = (number + 0).bitPattern
        let ordered: UInt64 = bits >> 63 == 0 ? bits | 1 << 63 : 0 &- bits
        value = 1 << Self.kindShift | ordered >> 2
        return ordered & 3 == 0
    }

    /// Nil if the records have to be compared.
    @inline(__always)
    package func isBefore(_ other: AbbreviatedKey) -> Bool? {
        if value != other.value { return (value ^ other.value) >> Self.kindShift == 0 ? value < other.value : nil }
        return tie != other.tie && tie != 0 && other.tie != 0 ? tie < other.tie : nil
    }
}

extension SortOrder {
    @inline(__always)
    func abbreviate(_ bytes: UnsafeRawBufferPointer) -> AbbreviatedKey {
        let record = SortRecord(bytes: bytes, valueCount: valueCount)
        guard valueCount > 0, case .value(let value) = record.value(0) else { return AbbreviatedKey() }
        let key: UnsafeRawBufferPointer = record.key
        let tie: UInt64 = valueCount == 1 && key.count >= 8 ? UInt64(bigEndian: key.loadUnaligned(as: UInt64.self)) : 0
        return AbbreviatedKey(value, isDescending: descending & 1 == 1, tie: tie)
    }
}
