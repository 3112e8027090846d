import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaWire

/// The documents of another collection that match a filter. Each run is planned like a query, with
/// the bounds that the filter has for the current outer row; the filter is compiled only once.
final class InnerScan: RowSource {
    /// Nil: there is no such collection, and so no document in it.
    let collection: Collection?
    let filter: CompiledFilter
    /// The computed fields with which the documents enter.
    var computed: ComputedFields
    /// The most matches that the stages behind it use; nil: all.
    let neededCount: Int?
    /// The only top-level fields that those stages read; nil: all.
    var fields: [[UInt8]]?
    /// Of the current run.
    private(set) var examined = JoinCosts.Run()
    /// Some run has come to its end.
    private(set) var hasCompleted = false

    private let sort: SortStage?
    private let source: PipelineSource
    private let work: WorkClock
    private var scan: MatchScan?
    private var isOver = false
    private var buffer: OutputBytes?

    /// `first`: the stage that takes the documents, whose order or limit the plan may serve.
    init(
        _ collection: Collection?, _ filter: CompiledFilter, computing computed: ComputedFields, for first: Stage? = nil,
        _ source: PipelineSource, _ work: WorkClock
    ) {
        (self.collection, self.filter, self.source, self.work) = (collection, filter, source, work)
        self.computed = computed.union(ComputedFields(impliedBy: source.shape))
        sort = first as? SortStage
        neededCount = (first as? SortStage)?.neededCount ?? (first as? LimitStage)?.count
    }

    func feed(to sink: Stage) throws(DocumentError) -> Flow {
        guard let collection, !isOver else { return .more }
        if scan == nil {
            scan = try source.matches(collection, filter, sort: sort, count: neededCount, fields: fields, context: work.context)
            if case .collection = scan!.plan.access { examined.isFullScan = true }
        }
        if scan!.reconsider() { sort?.follow(scan!) }
        let (computed, work) = (computed, work)
        var (clock, buffer) = (work.restOfStep, buffer.take())
        let outcome = try scan!.each(&clock, work.context) { view throws(DocumentError) in
            try sink.take(computed.added(to: view, in: &buffer)) == .stop ? .full : work.isStepOver ? .paused : nil
        }
        buffer?.removeAll(keepingCapacity: false)
        self.buffer = buffer
        work.joinedDocumentCount += scan!.scannedCount - examined.documentCount
        work.joinedEntryCount += scan!.entryCount - examined.entryCount
        (examined.entryCount, examined.documentCount) = (scan!.entryCount, scan!.scannedCount)
        examined.usefulCount = min(scan!.matchedCount, neededCount ?? .max)
        guard outcome == .done else { return outcome == .full ? .stop : .pause }
        (scan, isOver, hasCompleted) = (nil, true, true)
        return .more
    }

    func restart() { (scan, isOver, examined) = (nil, false, JoinCosts.Run()) }

    func park() { scan?.park() }
}
