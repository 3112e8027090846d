import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem

/// How much a collection holds.
package struct CollectionStatistics: Sendable, Equatable {
    package var documentCount = 0
    /// Whether `documentCount` may be wrong, which it can only be if no document was read.
    package var isEstimate = false
    /// Bytes of keys and documents as stored, before compression.
    package var byteCount = 0
    /// Bytes in table files: see `TableSizes`.
    package var diskByteCount: UInt64 = 0
    package var indexDiskByteCount: UInt64 = 0

    package init() {}
}

/// A running count of documents and bytes, one collection after the other, at one position. Confined to one thread at a time.
package final class StatisticsScan {
    package let context: WorkContext
    /// The position that the response waits for: the snapshot's, or that of a newer stored count.
    package private(set) var lsn: LSN
    /// One entry for each collection of the request, complete once a step answered `done`.
    package private(set) var statistics: [CollectionStatistics]
    package let collections: [Collection]
    /// False: the counts are the engine's, and `byteCount` stays 0. Set it before the first step.
    package var readsDocuments: Bool = true

    private let engine: Engine
    private let snapshot: Snapshot
    private let deadline: UInt64?
    private var memory: MemoryReservation
    private var current = 0
    /// Of the current collection.
    private var scan: CollectionScan?

    init(_ engine: Engine, _ collections: [Collection], atLeast: LSN, deadline: UInt64?, _ context: WorkContext) {
        self.context = context
        self.engine = engine
        self.collections = collections
        self.deadline = deadline
        snapshot = engine.makeSnapshot(atLeast: atLeast)
        lsn = snapshot.lsn
        memory = MemoryReservation(context, for: "The statistics")
        statistics = collections.map { _ in CollectionStatistics() }
    }

    /// Scans on within the budget's time; never `full`.
    package func step(budget: StepBudget) throws(DocumentError) -> StepOutcome {
        var clock = StepClock(budget, deadline: deadline)
        _ = try clock.look(context)
        try memory.grow(to: collections.count * (MemoryLayout<CollectionStatistics>.stride + 8))
        while current < collections.count {
            if readsDocuments, scan == nil {
                scan = CollectionScan(snapshot, engine.makeReader(), collections[current], range: KeyRange())
            }
            if let scan, let documents = try scan.seek() {
                while documents.isValid {
                    let byteCount = documents.value.count
                    if try clock.isTimeUp(after: byteCount, context) { return .paused }
                    statistics[current].documentCount += 1
                    statistics[current].byteCount += documents.key.count - Collection.prefixByteCount + byteCount
                    try scan.advance(documents)
                }
            }
            scan = nil
            try DocumentError.mapping { () throws(StorageError) in
                if !readsDocuments { try estimateCount() }
                let sizes: TableSizes = engine.tableSizes
                statistics[current].diskByteCount = try sizes.byteCount(under: collections[current].id)
                for index in collections[current].indexes {
                    statistics[current].indexDiskByteCount += try index.byteCount(in: sizes)
                }
            }
            current += 1
            if current < collections.count, try clock.look(context) { return .paused }
        }
        return .done
    }

    /// The engine's count includes expired documents until they are deleted. It is unknown while
    /// the engine counts a store of an older version.
    private func estimateCount() throws(StorageError) {
        let collection = collections[current]
        let stored = engine.entryCount(under: collection.id, at: snapshot.lsn)
        statistics[current].isEstimate = stored == nil || collection.hasTTL
        if let stored {
            statistics[current].documentCount = stored.count
            lsn = max(lsn, stored.lsn)
        } else {
            let keys = collection.keySpace
            statistics[current].documentCount = try engine.estimatedEntryCount(from: keys.lower, below: keys.upper)
        }
    }
}
