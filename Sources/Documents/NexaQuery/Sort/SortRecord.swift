import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaTable
import NexaWire

/// A document as a sort holds it, in memory and on disk. Its sort values are located once, when it
/// is written.
///
///     | CF, rev | flags | key size | value ... | key | document |        value = | offset in the record | size |
///          9        1        4        8 each
///
/// The revision is MessagePack, so that it can be the sort value of `_rev`. A value of size 0 is missing
/// (offset 0) or an empty array.
package struct SortRecord {
    static let revisionByteCount: Int = 9
    private static let keySizeOffset: Int = 10
    private static let valuesOffset: Int = 14

    let bytes: UnsafeRawBufferPointer
    let valueCount: Int

    static func byteCount(_ document: DocumentView, valueCount: Int) -> Int {
        valuesOffset + 8 * valueCount + document.key.count + document.bytes.count
    }

    static func writeRevision(_ revision: Revision, to target: UnsafeMutableRawPointer) {
        target.storeBytes(of: 0xCF, as: UInt8.self)
        target.storeBytes(of: revision.bigEndian, toByteOffset: 1, as: UInt64.self)
    }

    /// Each of `values` lies in the document or at `revision`.
    static func write(
        _ document: DocumentView, _ values: UnsafeMutableBufferPointer<SortValue>, revision: UnsafeRawPointer,
        to target: UnsafeMutableRawPointer
    ) {
        writeRevision(document.revision, to: target)
        target.storeBytes(of: document.flags.rawValue, toByteOffset: revisionByteCount, as: UInt8.self)
        target.storeBytes(of: UInt32(document.key.count), toByteOffset: keySizeOffset, as: UInt32.self)
        let keyStart = valuesOffset + 8 * values.count
        let start = keyStart + document.key.count
        for index in 0..<values.count {
            var (offset, count) = (0, 0)
            switch values[index] {
            case .missing: break
            case .emptyArray: offset = 1
            case .value(let value):
                if value.baseAddress != revision { offset = start + (value.baseAddress! - document.bytes.baseAddress!) }
                count = value.count
            }
            target.storeBytes(of: UInt64(offset) | UInt64(count) << 32, toByteOffset: valuesOffset + 8 * index, as: UInt64.self)
        }
        UnsafeMutableRawBufferPointer(start: target + keyStart, count: document.key.count).copyMemory(from: document.key)
        UnsafeMutableRawBufferPointer(start: target + start, count: document.bytes.count).copyMemory(from: document.bytes)
    }

    @inline(__always)
    func value(_ index: Int) -> SortValue {
        let place = bytes.loadUnaligned(fromByteOffset: Self.valuesOffset + 8 * index, as: UInt64.self)
        let (offset, count) = (Int(place & 0xFFFF_FFFF), Int(place >> 32))
        if count == 0 { return offset == 0 ? .missing : .emptyArray }
        return .value(UnsafeRawBufferPointer(start: bytes.baseAddress! + offset, count: count))
    }

    @inline(__always)
    var key: UnsafeRawBufferPointer {
        let count = Int(bytes.loadUnaligned(fromByteOffset: Self.keySizeOffset, as: UInt32.self))
        return UnsafeRawBufferPointer(start: bytes.baseAddress! + Self.valuesOffset + 8 * valueCount, count: count)
    }

    package var document: DocumentView {
        let key = key
        return DocumentView(
            key: key, bytes: UnsafeRawBufferPointer(rebasing: bytes[(Self.valuesOffset + 8 * valueCount + key.count)...]),
            flags: .init(rawValue: bytes[Self.revisionByteCount]),
            revision: UInt64(bigEndian: bytes.loadUnaligned(fromByteOffset: 1, as: UInt64.self)))
    }
}

/// The order of a sort: by its values, then by the documents' keys, so it is total. Results are
/// below 0 if `left` comes first.
struct SortOrder {
    let valueCount: Int
    let collation: Collation
    /// One bit for each value.
    let descending: Int

    init(_ spec: SortSpec) {
        (valueCount, collation) = (spec.keys.count, spec.collation)
        descending = spec.keys.reversed().reduce(0) { $0 << 1 | ($1.isDescending ? 1 : 0) }
    }

    @inline(__always)
    func compare(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Int32 {
        let (left, right) = (SortRecord(bytes: left, valueCount: valueCount), SortRecord(bytes: right, valueCount: valueCount))
        for index in 0..<valueCount {
            let order = compare(left.value(index), right.value(index), at: index)
            if order != 0 { return order }
        }
        return Self.compare(keys: left.key, right.key)
    }

    @inline(__always)
    func compare(_ left: UnsafeMutableBufferPointer<SortValue>, key: UnsafeRawBufferPointer, _ right: SortBound) -> Int32 {
        for index in 0..<valueCount {
            let order = compare(left[index], right.values[index], at: index)
            if order != 0 { return order }
        }
        return Self.compare(keys: key, right.key)
    }

    func precedes(_ left: SortBound, _ right: SortBound) -> Bool {
        var values = left.values
        return values.withUnsafeMutableBufferPointer { compare($0, key: left.key, right) } < 0
    }

    @inline(__always)
    private static func compare(keys left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Int32 {
        isBelow(left, right) ? -1 : areEqual(left, right) ? 0 : 1
    }

    /// An empty array sorts below everything, a missing field as null.
    @inline(__always)
    func compare(_ left: SortValue, _ right: SortValue, at index: Int) -> Int32 {
        let order: Int32 =
            switch (left, right) {
            case (.value(let left), .value(let right)): collation.compare(left, right)
            case (.emptyArray, .emptyArray), (.missing, .missing): 0
            case (.emptyArray, _): -1
            case (_, .emptyArray): 1
            case (.value(let left), .missing): left.isNullOrMissing ? 0 : 1
            case (.missing, .value(let right)): right.isNullOrMissing ? 0 : -1
            }
        return descending >> index & 1 == 0 ? order : -order
    }
}

/// The cutoff of a sort, for a caller that has the sort values of a row before it builds the row.
package struct SortThreshold {
    let order: SortOrder
    let bound: SortBound

    /// Whether a row whose first sort values are these is certain to sort after the cutoff. A value
    /// without bytes is unknown.
    @inline(__always)
    package func excludes(valueCount: Int, _ value: (Int) -> ValueBytes) -> Bool {
        for index in 0..<valueCount {
            let value = value(index)
            // An array sorts by one of its elements.
            guard value.count > 0, !value.isArray else { return false }
            let order = order.compare(.value(value), bound.values[index], at: index)
            if order != 0 { return order > 0 }
        }
        return false
    }
}

/// A position in a sort's order: a copy of a document's sort values and key.
package final class SortBound {
    let values: ContiguousArray<SortValue>
    let key: UnsafeRawBufferPointer
    private let storage: UnsafeMutableRawPointer

    static func byteCount(_ values: [SortValue], key: UnsafeRawBufferPointer) -> Int {
        values.reduce(key.count) { sum, value in if case .value(let bytes) = value { sum + bytes.count } else { sum } }
    }

    init(_ values: [SortValue], key: UnsafeRawBufferPointer) {
        var free = UnsafeMutableRawPointer.allocate(byteCount: Self.byteCount(values, key: key), alignment: 1)
        storage = free
        func copy(_ bytes: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
            let target = UnsafeMutableRawBufferPointer(start: free, count: bytes.count)
            target.copyMemory(from: bytes)
            free += bytes.count
            return UnsafeRawBufferPointer(target)
        }
        self.key = copy(key)
        self.values = ContiguousArray(
            values.map { value -> SortValue in if case .value(let bytes) = value { .value(copy(bytes)) } else { value } })
    }

    convenience init(_ position: PagePosition) {
        let bytes = OutputBytes(capacity: position.bytes.count + position.key.count)
        defer { withExtendedLifetime(bytes) {} }
        position.bytes.withUnsafeBytes { bytes.append($0) }
        position.key.withUnsafeBytes { bytes.append($0) }
        let values: [SortValue] = position.values.map { range in
            range.map { .value(UnsafeRawBufferPointer(rebasing: bytes.bytes[$0])) } ?? .emptyArray
        }
        self.init(values, key: UnsafeRawBufferPointer(rebasing: bytes.bytes[position.bytes.count...]))
    }

    deinit { storage.deallocate() }
}
