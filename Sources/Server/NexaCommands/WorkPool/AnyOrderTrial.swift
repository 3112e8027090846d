import NexaAggregation
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSystem
import NexaTelemetry
import NexaWire

/// Finds out whether `any_order` would have helped a slow request, by repeating its reads with that
/// option for a tenth of its work. Estimates cannot tell: key order is costly where the matches are
/// skewed, which the planner does not know.
struct AnyOrderTrial: RequestHandler {
    /// A trial delays the response and does not yield its thread, so these bound it.
    private static let examinedCountMax: Int = 10_000
    private static let stepCountMax: Int = 128
    private static let step = StepBudget(nanoseconds: 250_000)

    let executor: Executor

    /// `status` is that of the finished request. The trial reads the newest state, outside any
    /// transaction, and replaces the executor's fields.
    func helps(
        _ type: MessageType, _ payload: Bytes, _ session: Session, _ collection: Collection, _ status: RunningOperation.Status
    ) -> Bool {
        let examinedCount: Int = status.examinedCount + status.entryCount
        let isChange: Bool = type == .updateByFilter || type == .deleteByFilter
        guard isChange ? status.plan?.hadChoice == true : status.retainsKeyOrder,
            IndexAdvice.wouldHelp(examined: examinedCount, needed: 0)
        else { return false }
        // The request's own context may have timed out. This one refuses to wait for memory.
        let own: WorkContext = worker.context
        worker.context = WorkContext(own.accountant, .inline)
        defer { worker.context = own }
        do throws(DocumentError) {
            try executor.parse(payload, type, acceptsCompact: session.features.contains(.compact), isValidated: true)
            guard try !fields.anyOrder(payload, of: type), let cursor = try cursor(type, payload, session, collection) else {
                return false
            }
            let discarded = OutputBytes(capacity: 4 << 10)
            for _ in 0..<Self.stepCountMax {
                let isDone: Bool = try cursor.next(into: discarded, budget: Self.step).outcome == .done
                let count: Int = cursor.scannedCount + cursor.entryCount
                guard count <= Self.examinedCountMax, IndexAdvice.wouldHelp(examined: examinedCount, needed: count) else { break }
                if isDone { return true }
                discarded.removeAll()
            }
        } catch {
            // The request has its answer already; a trial that fails only gives no advice.
        }
        return false
    }

    /// Nil if the request cannot take the option.
    private func cursor(
        _ type: MessageType, _ payload: Bytes, _ session: Session, _ collection: Collection
    ) throws(DocumentError) -> (any RowCursor)? {
        let hint: String? = try fields.text(.hint).map { String(decoding: $0, as: UTF8.self) }
        switch type {
        case .updateByFilter, .deleteByFilter:
            guard fields.orderingField == nil, let filter = fields.raw(.filters) else { return nil }
            var spec = QuerySpec()
            (spec.filter, spec.limit, spec.hint) = (filter, 1, hint)
            (spec.collation, spec.shape) = (try fields.collation(), session.dialect.shape)
            return try worker.makeQuery(collection, spec, transaction: nil)
        case .aggregate, .materialize, .explain:
            guard let pipeline = fields.raw(.pipeline) else { return nil }
            var spec = AggregateSpec(pipeline: pipeline)
            (spec.anyOrder, spec.hint, spec.database) = (true, hint, collection.database)
            (spec.collation, spec.shape) = (try fields.collation(), session.dialect.shape)
            try spec.takeSnapshot(worker)
            // An aggregation only produces the rows of a `$out` or `$merge`; it writes nothing.
            return try Aggregation(worker, collection, spec)
        default: return nil
        }
    }
}

extension QueryPlan {
    /// False for a scan of the documents that no index has competed with.
    fileprivate var hadChoice: Bool {
        switch access {
        case .indexes, .keyIndex: true
        default: !rejected.isEmpty || replaced != nil
        }
    }
}
