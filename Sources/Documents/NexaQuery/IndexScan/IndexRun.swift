import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaWire

/// The entries of one index that a scan reads, and their order.
final class IndexRun {
    let path: IndexPath
    /// Copies from `path`, which each entry reads without reference counting.
    let index: PlannedIndex
    let residual: [(field: Int, ranges: [ValueRange])]
    let keyRange: KeyRange
    /// Ascending.
    private(set) var intervals: [KeyInterval]
    /// The unread ties of the document that ended the last page (`ScanOrder.tieFieldCount`). They
    /// are read first.
    private(set) var ties: KeyInterval?
    /// All entries in the intervals are within the bounds and the key range.
    private(set) var isDense: Bool
    /// Four bits for each field of a sort: its position in the index, and 8 if it is inverted
    /// there.
    private var sortFields: UInt64 = 0

    /// Each interval holds at most one entry, whose key is its lower bound.
    var isLookup: Bool { index.isUnique && index.index != nil && path.bounds.pointCount == index.keys.count }

    init(_ path: IndexPath, _ collection: Collection) {
        self.path = path
        index = path.index
        residual = path.bounds.residual
        keyRange = path.keyRange
        isDense = residual.isEmpty
        guard let stored = index.index else {
            let (prefix, all) = (collection.keySpace.lower, KeyInterval(prefix: collection.keySpace.lower, keyRange))
            intervals = KeyInterval.documentKeys(path.bounds.intervals).compactMap {
                KeyInterval(lower: prefix + $0.lower, upper: prefix + $0.upper).intersection(all)
            }
            return
        }
        intervals = path.bounds.intervals.map { KeyInterval($0, in: stored) }
        if keyRange.isUnbounded { return }
        if path.bounds.pointCount == index.keys.count, !index.isUnique {
            // The document key is the entry's last field.
            intervals = intervals.map { KeyInterval(prefix: $0.lower, path.keyRange) }.filter { !$0.isEmpty }
        } else {
            isDense = false
        }
    }

    /// The same scan of one of the intervals.
    init(_ whole: IndexRun, restrictedTo interval: KeyInterval) {
        (path, intervals, isDense) = (whole.path, [interval], whole.isDense)
        (index, residual, keyRange) = (whole.index, whole.residual, whole.keyRange)
    }

    /// The entries that are equal in the first `fieldCount` of these values.
    func group(_ values: UnsafeRawBufferPointer, fieldCount: Int) -> KeyInterval {
        group(values.prefix(index.byteCount(of: fieldCount, in: values)))
    }

    /// In a skip scan, whether the rest of the group need not be read after a match with these
    /// values. A null may stand for a missing field, so its group is read whole if the caller tells
    /// them apart. An entry with a truncated value need not be the first of its group.
    func skipsGroup(of values: UnsafeRawBufferPointer) -> Bool {
        if values.count > MatchOrder.keptByteCount, index.hasCutValues { return false }
        return !(0..<path.groupFieldCount).contains { field in
            path.groupKeys.contains(field) && index.kind(of: field, in: values).rawValue <= NEXA_ORDER_NULL.rawValue
        }
    }

    private func group(_ values: some Sequence<UInt8>) -> KeyInterval {
        KeyInterval(prefix: withUnsafeBytes(of: index.index!.id.bigEndian) { Array($0) } + values)
    }

    /// Whether an entry with these values lies within the bounds.
    func contains(_ values: UnsafeRawBufferPointer) -> Bool {
        path.bounds.intervals.search(values).isContained && firstMiss(in: values) == nil
    }

    /// Whether the scan of the primary index has this key of the engine.
    func contains(document key: UnsafeRawBufferPointer) -> Bool {
        var (low, high) = (0, intervals.count)
        while low < high {
            let middle = (low + high) / 2
            if intervals[middle].upper.withUnsafeBytes({ isBelow(key, $0) }) { high = middle } else { low = middle + 1 }
        }
        return low < intervals.count && !intervals[low].lower.withUnsafeBytes { isBelow(key, $0) }
    }

    /// Prepares `appendSortKey` for the leading fields of `order` that the index has.
    func findSortFields(of order: MatchOrder) {
        for (place, key) in order.fields.enumerated() {
            guard let field = index.field(key.path) else { return }
            sortFields |= UInt64(field | (key.isDescending == index.descending.contains(field) ? 0 : 8)) << (4 * place)
        }
    }

    /// Appends bytes that sort as the entry does by these fields of the order.
    func appendSortKey(_ values: UnsafeRawBufferPointer, fields: Range<Int>, to key: inout [UInt8]) {
        for place in fields {
            let (bits, start) = (Int(sortFields >> (4 * place) & 15), key.count)
            key.append(contentsOf: index.value(of: bits & 7, in: values))
            guard bits >= 8 else { continue }
            key.withUnsafeMutableBufferPointer { key in for position in start..<key.count { key[position] = ~key[position] } }
        }
    }

    /// Whether two of its entries are equal in the first fields of the order.
    func isTie(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer, fieldCount: Int) -> Bool {
        (0..<fieldCount).allSatisfy { place in
            let field = Int(sortFields >> (4 * place) & 7)
            return areEqual(index.value(of: field, in: left), index.value(of: field, in: right))
        }
    }

    /// The first residual bound that these values violate, and where that field's value begins.
    @inline(__always)
    func firstMiss(in values: UnsafeRawBufferPointer) -> (residual: Int, offset: Int, range: Int)? {
        var (field, offset) = (0, 0)
        for place in residual.indices {
            while field < residual[place].field {
                (field, offset) = (field + 1, index.end(of: field, from: offset, in: values))
            }
            let (range, isContained) = residual[place].ranges.search(
                UnsafeRawBufferPointer(rebasing: values[offset...]))
            if !isContained { return (place, offset, range) }
        }
        return nil
    }

    // MARK: Pages

    /// Excludes the entries up to `start` in `order`. If the scan provides only a prefix of the
    /// order, those that equal `start` in that prefix are kept, as are those that equal it up to the end
    /// of a truncated value.
    func begin(after start: ScanPosition, _ order: MatchOrder) {
        // The key range covers the order of keys.
        guard !order.fields.isEmpty, !intervals.isEmpty else { return }
        let (bounds, scan) = (path.bounds, path.order)
        var values: [UInt8] = []
        var tieByteCount: Int?
        var next = 0
        func appendConstants() {
            while next < index.keys.count, bounds.constant.contains(next) {
                values += bounds.value(of: next, in: index)
                next += 1
            }
            if next == scan.tieFieldCount { tieByteCount = values.count }
        }
        /// Cuts the scan at the entries that begin with `values`.
        func cut(_ cut: KeyInterval, isIncluded: Bool) {
            guard let tieByteCount, tieByteCount < values.count else {
                intervals = intervals.compactMap { $0.remainder(after: cut, isIncluded: isIncluded, isBackward: scan.isBackward) }
                return
            }
            let all = group(values[..<tieByteCount])
            ties = intervals.lazy.compactMap(all.intersection).first?
                .remainder(after: cut, isIncluded: isIncluded, isBackward: !scan.isBackward)
            intervals = intervals.compactMap { $0.remainder(after: all, isBackward: scan.isBackward) }
        }
        appendConstants()
        for (place, key) in order.fields.prefix(scan.presortedCount).enumerated() {
            let field = index.field(key.path)!
            var value = start.values[place].prefix(MatchOrder.keptByteCount)
            if key.isDescending != index.keys[field].isDescending {
                for offset in value.indices { value[offset] = ~value[offset] }
            }
            let isTruncated = value.count < start.values[place].count
            guard bounds.constant.contains(field) else {
                values += value
                if isTruncated { return cut(group(values), isIncluded: true) }
                next += 1
                appendConstants()
                continue
            }
            let constant = bounds.value(of: field, in: index)
            if constant.starts(with: value) {
                if isTruncated { return cut(group(values), isIncluded: true) }
                continue
            }
            let isLater = value.lexicographicallyPrecedes(constant) == (key.isDescending == index.keys[field].isDescending)
            return cut(group(values), isIncluded: isLater)
        }
        guard scan.isTotal else { return cut(group(values), isIncluded: true) }
        if next < index.keys.count {
            values += DocumentKey(bytes: start.key).value.encoded().withUnsafeBytes {
                EncodedValue($0, isDescending: index.keys[next].isDescending, .binary).bytes
            }
        } else if !index.isUnique {
            values += start.key
            let entry = group(values).lower
            return cut(KeyInterval(lower: entry, upper: entry + [0]), isIncluded: false)
        }
        cut(group(values), isIncluded: false)
    }
}

extension KeyRange {
    func contains(_ key: UnsafeRawBufferPointer) -> Bool {
        !(lower?.withUnsafeBytes { isBelow(key, $0) } ?? false) && upper?.withUnsafeBytes { isBelow(key, $0) } ?? true
    }
}

/// The entries that an index plan reads.
package struct IndexRanges {
    /// The ascending key ranges in each index.
    package let parts: [(index: Index, ranges: [(lower: [UInt8], upper: [UInt8])])]
    /// About how many entries they have.
    package let estimate: Int

    /// Nil unless ranges of secondary indexes describe the runs.
    init?(_ runs: [IndexRun], estimate: Int) {
        parts = runs.compactMap { run in run.index.index.map { ($0, run.intervals.map { ($0.lower, $0.upper) }) } }
        guard parts.count == runs.count, runs.allSatisfy({ $0.residual.isEmpty && $0.path.bounds.outliers.isEmpty })
        else { return nil }
        self.estimate = estimate
    }
}
