import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaWire

/// `$lookup` without a pipeline: the documents in which a field equals a field of the row.
///
/// While searches miss the block cache, rows pass through a `LookupQueue`.
final class LookupStage: JoinStage {
    private let join: AdaptiveJoin
    private let key: JoinField
    private let engine: Engine
    private var queue: LookupQueue?
    /// `Engine.blockMissCount` at the last row that was not queued behind others.
    private var missCount: UInt64

    init(
        _ join: AdaptiveJoin, on key: JoinField, _ target: Target, _ engine: Engine, _ program: ExpressionProgram,
        stage number: Int, _ work: WorkClock
    ) {
        (self.join, self.key, self.engine, missCount) = (join, key, engine, engine.blockMissCount)
        super.init(join, target, "$lookup", program, stage: number, work)
    }

    override var isPending: Bool { isHolding || queue?.isDue == true }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        if join.isSearching, let queue = queueForNextRow() { return try queue.append(row) ? .more : .stop }
        try held.append(row)
        try key.local.read(held.bytes)
        isHolding = true
        // A probe is cheaper than leaving the scan of the rows and entering it again.
        guard !join.isSearching, row.count < RowBuffer.largeByteCount else { return .stop }
        return try collect() == nil ? handOn() : .stop
    }

    override func finish() {
        if let queue, !queue.isEmpty { queue.close() } else { super.finish() }
    }

    override func restart() {
        super.restart()
        queue = nil
    }

    private func queueForNextRow() -> LookupQueue? {
        if let queue, !queue.isEmpty { return queue }
        let count: UInt64 = engine.blockMissCount
        guard count != missCount, let collection = join.collection else { return nil }
        missCount = count
        // Rows beyond a limit must not be computed: one of them could fail the pipeline.
        if queue == nil, !sequence(first: self as Stage, next: { $0.next }).contains(where: { $0 is LimitStage }) {
            let isByKey = key.field.text == Array("_id".utf8) && work.collation.isBinary
            let index = collection.secondaryIndexes.first {
                !isByKey && $0.definition.keys[0].path == key.field && !$0.definition.isGeospatial
                    && $0.definition.collation.agrees(with: work.collation)
            }
            if isByKey || index != nil { queue = LookupQueue(engine, collection, index: index, work.context) }
        }
        return queue
    }

    override func resume() throws(DocumentError) -> Flow {
        if !isHolding, let queue {
            try queue.removeFirst(into: &held, key.local)
            try key.local.read(held.bytes)
            isHolding = true
        }
        if let flow = try collect() { return flow }
        return try handOn()
    }
}
