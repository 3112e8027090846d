import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaTable

/// The entries of one index that a scan walks.
struct IndexRun {
    /// Keys of the engine from the first one on, below the second one.
    typealias Interval = (lower: [UInt8], upper: [UInt8])

    let index: Index
    /// Ascending.
    private(set) var intervals: [Interval]
    /// A document may have several entries in the intervals.
    let mayRepeat: Bool
    /// There is at most one entry, whose key is the lower bound of the only interval: the index is unique, and the filter gives
    /// values for all its fields.
    private(set) var isSingle: Bool
    /// The values are read in descending order. Documents with the same values still come in ascending order of their keys.
    let isBackward: Bool
    /// Going backwards: the remaining entries with the values of the document that ended the last page.
    private(set) var rest: Interval?

    init(_ index: Index, _ bounds: IndexBounds, mayRepeat: Bool, isBackward: Bool = false) {
        self.index = index
        self.mayRepeat = mayRepeat
        self.isBackward = isBackward
        isSingle = index.definition.isUnique && bounds.fixedCount == index.definition.keys.count
        intervals = bounds.intervals.map { ($0.lower.key(in: index.id), $0.upper.key(in: index.id)) }
    }

    /// Excludes the entry of this document with these values, and all that come before it in the order of the scan.
    mutating func begin(behind values: [UInt8], of documentKey: [UInt8]) {
        let group = withUnsafeBytes(of: index.id.bigEndian) { Array($0) } + values
        let first = group + documentKey + [0]
        isSingle = false
        if isBackward {
            intervals.removeAll { !$0.lower.lexicographicallyPrecedes(group) }
            if let last = intervals.indices.last, group.lexicographicallyPrecedes(intervals[last].upper) {
                intervals[last].upper = group
            }
            rest = (first, KeySpace.upperBound(ofPrefix: group))
        } else {
            intervals.removeAll { !first.lexicographicallyPrecedes($0.upper) }
            if !intervals.isEmpty, intervals[0].lower.lexicographicallyPrecedes(first) { intervals[0].lower = first }
        }
    }

    /// Whether an entry with these values lies in one of the intervals, whatever the key of its document.
    func meets(_ values: UnsafeRawBufferPointer) -> Bool {
        func isBelow(_ bound: [UInt8]) -> Bool {
            // A bound without values is the start of the next index, behind all entries of this one.
            if bound.count == IndexEntry.prefixByteCount { return true }
            return bound.withUnsafeBytes {
                NexaDocumentModel.isBelow(values, UnsafeRawBufferPointer(rebasing: $0[IndexEntry.prefixByteCount...]))
            }
        }
        var (low, high) = (0, intervals.count)
        while low < high {
            let middle = (low + high) / 2
            if isBelow(intervals[middle].upper) { high = middle } else { low = middle + 1 }
        }
        return low < intervals.count && !isBelow(intervals[low].lower)
    }
}

/// The entries that an index plan reads.
package struct IndexRanges {
    /// The ascending engine key ranges in each index.
    package let parts: [(index: Index, ranges: [(lower: [UInt8], upper: [UInt8])])]
    /// About how many entries they have.
    package let estimate: Int

    init(_ runs: [IndexRun], estimate: Int) {
        parts = runs.map { ($0.index, $0.intervals) }
        self.estimate = estimate
    }
}

extension ValueCut {
    /// The first key of the engine that may lie behind the cut in this index.
    fileprivate func key(in id: UInt32) -> [UInt8] {
        Array(unsafeUninitializedCapacity: IndexEntry.prefixByteCount + max(1, bytes.count)) { key, count in
            UnsafeMutableRawBufferPointer(key).storeBytes(of: id.bigEndian, as: UInt32.self)
            _ = key[IndexEntry.prefixByteCount...].update(fromContentsOf: bytes)
            count = IndexEntry.prefixByteCount + bytes.count
            if isBehind {
                count = KeySpace.makeUpperBound(UnsafeMutableRawBufferPointer(start: key.baseAddress, count: count))
            } else if bytes.isEmpty {
                // In front of all entries stand the notes of the index, which begin with 0.
                key[count] = 1
                count += 1
            }
        }
    }
}
