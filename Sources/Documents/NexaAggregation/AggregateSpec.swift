import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

/// The parameters of an AGGREGATE. The bytes are those of the request, as in `QuerySpec`.
package struct AggregateSpec {
    package enum CollectionUse { case join, merge, replace }
    package typealias Authorizer = (_ collection: CollectionName, CollectionUse) throws(DocumentError) -> Void

    /// The list of stages.
    package var pipeline: UnsafeRawBufferPointer
    /// The search of the first stage, if that is a `SearchStage`.
    package var input: (any PipelineInput)?
    /// Where `$lookup` finds its collection, if the pipeline's own does not exist.
    package var database = "default"
    /// Throws if the user may not use another collection of the database in this way.
    package var authorize: Authorizer?
    /// The name of the index to use, or "none"; nil: whatever costs least.
    package var hint: String?
    /// No scan has to keep the key order that it would have had without the rewrite rules.
    package var anyOrder: Bool = false
    package var collation: Collation = .binary
    /// Counts the rows of each stage, for `Aggregation.explainedStages`.
    package var isExplained: Bool = false
    /// The shape of documents in the dialect, which decides whether they show their times.
    package var shape: DocumentShape = []
    package var atLeast: LSN = 0
    /// The transaction that the pipeline reads through.
    package var transaction: Transaction?
    /// See `takeSnapshot`.
    package private(set) var snapshot: StatementSnapshot?
    /// Give up with TIMEOUT when `MonotonicClock` reaches this.
    package var deadline: UInt64?
    /// As in `QuerySpec`. If false, the pipeline must not be one that `needsPool`.
    package var mayBlock = true
    /// The size at which a stage spills even if work memory is plentiful. For tests.
    package var stageByteCountMax: Int = .max

    package init(pipeline: UnsafeRawBufferPointer) { self.pipeline = pipeline }

    /// Fixes the state that a pipeline reads if it names other collections, unless a transaction or
    /// an earlier call has done so. Other pipelines need no `StatementSnapshot`, and so do not wait
    /// until an unrelated catalog change is acknowledged.
    package mutating func takeSnapshot(_ worker: DocumentWorker) throws(DocumentError) {
        guard snapshot == nil, transaction == nil, Self.namesCollections(pipeline) else { return }
        let taken = StatementSnapshot(worker.store, atLeast: atLeast)
        try worker.store.engine.waitUntilApplied(taken.data.lsn, mayBlock: true)
        snapshot = taken
    }

    /// Whether the pipeline is long, or reads more than the scan of its own collection.
    package var needsPool: Bool {
        get throws(DocumentError) {
            if pipeline.count > 4 << 10 || Self.namesCollections(pipeline) { return true }
            return try SearchStage.first(in: pipeline) != nil
        }
    }

    private static func namesCollections(_ pipeline: ValueBytes) -> Bool {
        var stages = ElementWalk(pipeline)
        while let stage = stages.next() {
            guard var walk = FieldWalk(stage), walk.next() else { continue }
            if ["$lookup", "$graphLookup", "$unionWith", "$out", "$merge"].contains(where: { walk.isNamed($0) }) { return true }
            guard walk.isNamed("$facet"), var facets = FieldWalk(walk.value) else { continue }
            while facets.next() { if namesCollections(facets.value) { return true } }
        }
        return false
    }
}
