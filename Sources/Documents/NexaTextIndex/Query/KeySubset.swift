import NexaDocumentModel
import NexaDocuments

/// The keys to which a filter confines a search.
package enum KeySubset {
    /// `upper` is exclusive.
    case range(lower: [UInt8]?, upper: [UInt8]?)
    /// In any order, and perhaps repeated.
    case listed(KeyList)

    /// The documents of a segment that have these keys.
    func documents(_ cursor: inout KeyCursor, _ source: TextSource) throws(DocumentError) -> DocumentSubset {
        func find(_ key: Span<UInt8>) throws(DocumentError) -> (count: Int, isExact: Bool) {
            try key.withUnsafeBytes { key throws(DocumentError) in try cursor.find(key, source) }
        }
        func count(below key: [UInt8]) throws(DocumentError) -> Int {
            let found = try find(key.span)
            return found.count - (found.isExact ? 1 : 0)
        }
        switch self {
        case .range(let lower, let upper):
            let (start, end) = (try lower.map(count) ?? 0, try upper.map(count))
            return DocumentSubset(range: start..<max(start, end ?? cursor.segment.documentCount))
        case .listed(let keys):
            var numbers: [UInt32] = []
            var start: Int = 0
            for end: Int in keys.ends {
                let found = try find(keys.bytes.span.extracting(start..<end))
                if found.isExact { numbers.append(UInt32(found.count - 1)) }
                start = end
            }
            // The entries of one value are in key order already.
            if !zip(numbers, numbers.dropFirst()).allSatisfy(<) { numbers = Set(numbers).sorted() }
            return DocumentSubset(range: numbers.indices, numbers: numbers)
        }
    }
}

/// Keys in one buffer.
package struct KeyList {
    fileprivate(set) var bytes: [UInt8] = []
    fileprivate(set) var ends: [Int] = []

    mutating func append(_ key: some Sequence<UInt8>) {
        bytes.append(contentsOf: key)
        ends.append(bytes.count)
    }
}

/// Some documents of a segment: the `range` of `numbers`, or without those, of all numbers.
struct DocumentSubset {
    let range: Range<Int>
    var numbers: [UInt32]?
}
