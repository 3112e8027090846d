import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// Finds keys that divide a collection into ranges of similar size without scanning it.
///
/// Each point is found by descending the radix tree of the keys, with a binary search on the
/// engine's estimate of the entries in a range. A branch costs about ten estimates and ten seeks,
/// whatever the size of the collection.
private struct SplitPointSearch {
    let engine: Engine
    let documents: EngineIterator
    let space: (lower: [UInt8], upper: [UInt8])

    /// The key above `start` before which about `target` entries lie; nil if there is none.
    func point(after start: [UInt8], target: Int) throws(StorageError) -> [UInt8]? {
        // Estimates do not resolve less than a table block.
        let target: Int = max(target, try count(start, start + [0]))
        var prefix: [UInt8] = space.lower
        while true {
            var byte: UInt8 = 0
            for bit in (0..<8).reversed() where try count(start, prefix + [byte | 1 << bit]) <= target {
                byte |= 1 << bit
            }
            prefix.append(byte)
            let end: [UInt8] = KeySpace.upperBound(ofPrefix: prefix)
            guard let first = try firstKey(from: prefix) else { return nil }
            // A longer prefix helps only while this one covers many documents.
            guard first.starts(with: prefix), try count(prefix, end) > max(1, target / 16) else {
                return start.lexicographicallyPrecedes(first) ? first : try firstKey(from: start + [0])
            }
            prefix = try commonPrefix(under: prefix, first: first)
        }
    }

    /// The longest prefix of all keys that start with `prefix`, of which `first` is the smallest.
    private func commonPrefix(under prefix: [UInt8], first: [UInt8]) throws(StorageError) -> [UInt8] {
        var (shared, unshared): (Int, Int) = (prefix.count, first.count + 1)
        while unshared - shared > 1 {
            let middle: Int = (shared + unshared) / 2
            let other: [UInt8]? = try firstKey(from: KeySpace.upperBound(ofPrefix: Array(first[..<middle])))
            if other?.starts(with: prefix) == true { unshared = middle } else { shared = middle }
        }
        return Array(first[..<shared])
    }

    func count(_ lower: [UInt8], _ upper: [UInt8]) throws(StorageError) -> Int {
        try engine.estimatedEntryCount(from: lower, below: upper)
    }

    func firstKey(from key: [UInt8]) throws(StorageError) -> [UInt8]? {
        try key.span.withUnsafeBytes { key throws(StorageError) in try documents.seek(to: key) }
        return documents.isValid ? Array(documents.key) : nil
    }
}

extension DocumentWorker {
    /// At most `rangeCount - 1` ascending keys of existing documents, without the first one.
    /// Blocks on the disk.
    package func splitPoints(
        of collection: Collection, rangeCount: Int, at lsn: LSN, deadline: UInt64?
    ) throws(DocumentError) -> [DocumentKey] {
        let space: (lower: [UInt8], upper: [UInt8]) = collection.keySpace
        let documents: EngineIterator = engine.makeReader().makeIterator(
            lowerBound: space.lower, upperBound: space.upper, at: lsn)
        let search = SplitPointSearch(engine: engine, documents: documents, space: space)
        let clock = StepClock(StepBudget(), deadline: deadline)
        var points: [DocumentKey] = []
        var last: [UInt8]? = try DocumentError.mapping { () throws(StorageError) in try search.firstKey(from: space.lower) }
        while let start = last, points.count < rangeCount - 1 {
            _ = try clock.look(context)
            // Dividing what remains keeps the errors of the estimates from adding up.
            let remainingCount: Int = rangeCount - points.count
            last = try DocumentError.mapping { () throws(StorageError) in
                try search.point(after: start, target: try search.count(start, space.upper) / remainingCount)
            }
            if let last { points.append(DocumentKey(bytes: last[space.lower.count...])) }
        }
        return points
    }
}
