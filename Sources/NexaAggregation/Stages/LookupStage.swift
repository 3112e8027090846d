import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaWire

/// `$lookup` without a pipeline: the documents in which a field equals a field of the row.
///
/// While searches miss the block cache, rows pass through a `LookupQueue`.
final class LookupStage: JoinStage {
    private let join: EquiJoin
    private let local: LocalValues
    private let engine: Engine
    private var queue: LookupQueue?
    /// `Engine.blockMissCount` at the last row that was not queued behind others.
    private var missCount: UInt64

    init(
        _ join: EquiJoin, _ local: LocalValues, _ target: Target, _ engine: Engine, _ program: ExpressionProgram,
        stage number: Int,
        _ work: WorkClock
    ) {
        (self.join, self.local, self.engine, missCount) = (join, local, engine, engine.blockMissCount)
        join.probeByteCountMax = OutputStage.rowByteCountMax
        super.init(target, ListStage(for: "$lookup", work), program, stage: number, work)
    }

    override var isPending: Bool { isHolding || queue?.isDue == true }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        if join.method == .search, let queue = queueForNextRow() { return try queue.append(row) ? .more : .stop }
        try held.append(row)
        try local.read(held.bytes)
        if join.method == .hash, row.count < RowBuffer.largeByteCount, try join.feed(local, to: documents) == .more {
            return try handOn()
        }
        isHolding = true
        return .stop
    }

    override func finish() {
        join.finish()
        queue?.close()
    }

    override func restart() {
        super.restart()
        join.abandon()
        queue = nil
    }

    private func queueForNextRow() -> LookupQueue? {
        if let queue, !queue.isEmpty { return queue }
        let count: UInt64 = engine.blockMissCount
        guard count != missCount, let collection = join.collection else { return nil }
        missCount = count
        // Rows beyond a limit must not be computed: one of them could fail the pipeline.
        if queue == nil, !sequence(first: self as Stage, next: { $0.next }).contains(where: { $0 is LimitStage }) {
            let field: FieldPath = join.field
            let index: Index? =
                field.text == Array("_id".utf8) && work.collation.isBinary
                ? nil
                : collection.indexes.first {
                    $0.definition.keys[0].path == field && !$0.definition.isGeospatial
                        && $0.definition.collation.agrees(with: work.collation)
                }
            queue = LookupQueue(engine, collection, index: index, work.context)
        }
        return queue
    }

    override func resume() throws(DocumentError) -> Flow {
        if !isHolding, let queue {
            try queue.removeFirst(into: &held, local)
            try local.read(held.bytes)
            isHolding = true
        }
        return try join.feed(local, to: documents) == .more ? handOn() : .pause
    }
}
