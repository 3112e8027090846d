import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaWire

/// The `pipeline` of a `$lookup` or `$unionWith`: stages over the documents of another collection.
final class Subpipeline {
    /// Nil: there is no such collection, and so no document in it.
    let collection: Collection?
    /// The computed fields with which the documents enter.
    var computed: ComputedFields
    /// The leading `$match`: the filter of a scan, or the first stage behind a join.
    private let filter: CompiledFilter
    private let source: PipelineSource
    private let work: WorkClock
    private var chain: StageChain
    private var documents: ScanFeed = ScanFeed()
    private var isInputOver: Bool

    /// The last of `stages` takes the result.
    init(
        _ collection: Collection?, _ filter: CompiledFilter, _ stages: [Stage], computing computed: ComputedFields,
        _ source: PipelineSource, _ work: WorkClock
    ) {
        (self.collection, self.filter, self.source, self.work) = (collection, filter, source, work)
        self.computed = computed
        chain = StageChain([MatchStage(filter, work)] + stages)
        isInputOver = collection == nil
    }

    /// Goes on with the documents that `join` finds for `local`, or with a scan if there is no join.
    /// Returns `more` after the last row, and `stop` while the last stage is pending.
    func run(_ join: EquiJoin? = nil, _ local: LocalValues? = nil) throws(DocumentError) -> Flow {
        while true {
            switch try chain.run(isInputOver: isInputOver) {
            case .full: return .stop
            case .paused: return .pause
            case .done:
                documents.scan = nil
                return .more
            case .open:
                let flow: Flow = try join == nil ? scan() : join!.feed(local!, to: chain.first)
                if flow == .pause { return .pause }
                isInputOver = flow == .more
            }
        }
    }

    private func scan() throws(DocumentError) -> Flow {
        let first: Stage = chain.stages[1]
        if documents.scan == nil {
            documents.scan = try source.matches(collection!, filter, sort: first as? SortStage, context: work.context)
        }
        return try documents.feed(computing: computed, work, first.take)
    }

    func restart() {
        (documents.scan, isInputOver) = (nil, collection == nil)
        chain.restart()
    }

    func park() {
        documents.scan?.park()
        chain.park()
    }
}
