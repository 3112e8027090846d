import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaWire

/// Counts the vectors and delta entries of all partitions for `PartitionSizes`. Concurrent writes
/// can make the result slightly inaccurate.
final class PartitionSurvey {
    private static let stepPartitionCount = 64

    private let content: PartitionContent
    private let sizes: PartitionSizes
    private var hasBegun = false

    init(_ store: DocumentStore, _ partitions: IVFPartitions) throws(DocumentError) {
        sizes = partitions.makeSizes(store.vectorOptions)
        content = try PartitionContent(partitions, store.engine.makeReader(), at: store.engine.appliedLSN)
    }

    /// Counts the next partitions. Returns true when done.
    func step() throws(DocumentError) -> Bool {
        for _ in 0..<Self.stepPartitionCount {
            let isThere = hasBegun ? try content.readNext() : try content.read(from: 0)
            hasBegun = true
            guard isThere else { return true }
            var count = content.newer.count(where: \.isVector)
            try content.forEachBlock { _, block throws(DocumentError) in
                count += block.count
                for entry in content.newer where block.place(of: content.key(of: entry)) != nil { count -= 1 }
            }
            let place = content.isOutside ? content.table.partitionCount : content.table.place(of: content.partition)!
            sizes.change(at: place, vectors: count, entries: content.newer.count)
        }
        return false
    }
}
