import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSystem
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
    /// Of the current run.
    private(set) var examined = JoinCosts.Run()
    /// Some run has come to its end.
    private(set) var hasCompleted = false

    private let needs: Scan?
    private let countsOnly: Bool
    private let sort: SortStage?
    private let skip: SkipStage?
    private let sample: SampleStage?
    private let source: PipelineSource
    private let work: WorkClock
    private var scan: MatchScan?
    private var seek: RandomSeek?
    private var isOver = false
    private var buffer: OutputBytes?

    /// `stages` take the documents, and `needs` is the leaf of their plan.
    init(
        _ collection: Collection?, _ filter: CompiledFilter, computing computed: ComputedFields, for stages: [Stage] = [],
        needs: Scan? = nil, _ source: PipelineSource, _ work: WorkClock
    ) {
        (self.collection, self.filter, self.needs, self.source, self.work) = (collection, filter, needs, source, work)
        self.computed = computed.union(ComputedFields(impliedBy: source.shape)).needed(for: needs?.fields)
            .union(filter.computedFields)
        (sort, sample) = (stages.first as? SortStage, stages.first as? SampleStage)
        (skip, countsOnly) = (SkipStage.served(by: needs, among: stages), needs?.countsOnly == true)
        neededCount = sort?.neededCount ?? (stages.first as? LimitStage)?.count ?? needs?.count
    }

    /// No index could spare it the reading of a match.
    var needsAllMatches: Bool { neededCount == nil && !countsOnly && needs?.firstOf.isEmpty != false }

    func feed(to sink: Stage) throws(DocumentError) -> Flow {
        guard let collection, !isOver else { return .more }
        if scan == nil {
            scan = try source.matches(collection, filter, sort: sort, count: neededCount, needs: needs, context: work.context)
            if case .collection = scan!.plan.access { examined.isFullScan = true }
            if let sample { seek = RandomSeek(replacing: scan!, of: collection, for: sample, computed, source) }
        }
        let outcome = if let drawn = try seek?.read() { drawn } else { try read(into: sink) }
        let documentCount = scan!.scannedCount + (seek?.examinedCount ?? 0)
        work.joinedDocumentCount += documentCount - examined.documentCount
        work.joinedEntryCount += scan!.entryCount - examined.entryCount
        (examined.entryCount, examined.documentCount) = (scan!.entryCount, documentCount)
        examined.usefulCount = min(scan!.matchedCount, neededCount ?? .max)
        guard outcome == .done else { return outcome == .full ? .stop : .pause }
        (seek, scan, isOver, hasCompleted) = (nil, nil, true, true)
        return .more
    }

    private func read(into sink: Stage) throws(DocumentError) -> StepOutcome {
        if scan!.reconsider() { sort?.follow(scan!) }
        let (computed, work) = (computed, work)
        var clock = work.restOfStep
        if countsOnly {
            guard try scan!.count(&clock, work.context) == .done else { return .paused }
            sink.take(count: scan!.matchedCount)
            return .done
        }
        if let skip, try !skip.pass(scan!, &clock, behind: sort) { return .paused }
        var buffer = buffer.take()
        let outcome = try scan!.each(&clock, work.context) { view throws(DocumentError) in
            try sink.take(computed.added(to: view, in: &buffer)) == .stop ? .full : work.isStepOver ? .paused : nil
        }
        buffer?.removeAll(keepingCapacity: false)
        self.buffer = buffer
        return outcome
    }

    func restart() { (seek, scan, isOver, examined) = (nil, nil, false, JoinCosts.Run()) }

    func park() {
        scan?.park()
        seek?.park()
    }
}
