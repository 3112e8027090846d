import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaWire

/// `$lookup` without a pipeline: the documents in which a field equals a field of the row.
///
/// While searches miss the block cache, rows pass through a `LookupQueue`. A hash join replaces the
/// searches once `JoinCosts` expects that to pay, and with them an `$unwind` of the array.
final class LookupStage: JoinStage {
    private let join: AdaptiveJoin
    private let key: JoinField
    private let engine: Engine
    private var queue: LookupQueue?
    /// `Engine.blockMissCount` at the last row that was not queued behind others.
    private var missCount: UInt64

    /// Of the inner rows, those that later stages read; nil: all.
    var innerFields: [[UInt8]]?
    /// The rows that are expected to come, as a multiple of those so far.
    var remaining = 0.0
    /// The rows so far that no probe has taken.
    private(set) var rowCount = 0
    private var probe: JoinProbe? { didSet { borrowedProbe = probe.map(Unmanaged.passUnretained) } }
    /// `probe` and `unwind`, for use without reference counting.
    private var borrowedProbe: Unmanaged<JoinProbe>?
    private lazy var borrowedUnwind: Unmanaged<UnwindStage>? = unwind.map(Unmanaged.passUnretained)
    /// Compiles the scan of the build side; nil: no table is to be built, or one has been.
    private var makeScan: (() throws(DocumentError) -> InnerScan)?
    private var builder: JoinTableBuilder?
    private var isBuilding = false
    /// The probe is that of a helper, which has no other way to find matches.
    private var isCopy = false
    private let byteCountMax: Int

    init(
        _ join: AdaptiveJoin, on key: JoinField, scanning makeScan: (() throws(DocumentError) -> InnerScan)?, byteCountMax: Int,
        _ target: Target, _ engine: Engine, _ program: ExpressionProgram, stage number: Int, _ work: WorkClock
    ) {
        (self.join, self.key, self.engine, missCount) = (join, key, engine, engine.blockMissCount)
        (self.makeScan, self.byteCountMax) = (key.local.asServerTimes ? nil : makeScan, byteCountMax)
        super.init(join, target, "$lookup", program, stage: number, work)
    }

    override var isPending: Bool { isHolding || isBuilding || probe?.isPending == true || queue?.isDue == true }
    override var isStateless: Bool { probe != nil && !key.local.hasMetArray }

    /// Makes it a helper's copy of a stateless stage.
    func shareTable(of other: LookupStage) { (probe, isCopy) = (makeProbe(other.probe!.table), true) }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        guard let borrowedProbe else { return try search(row) }
        return try borrowedProbe.borrow { probe throws(DocumentError) in try take(row, probing: probe) }
    }

    /// The top-level field that holds the key of a row.
    var localName: [UInt8] { key.local.path[0].name }

    /// False if the table is built and has no match for the row.
    @inline(__always)
    func mayMatch(_ row: ValueBytes) -> Bool { borrowedProbe?._withUnsafeGuaranteedRef { $0.mayMatch(row) } ?? true }

    @inline(__always)
    private func take(_ row: ValueBytes, probing probe: JoinProbe) throws(DocumentError) -> Flow {
        guard row.count < RowBuffer.largeByteCount, let value = probe.key(of: row) else {
            if isCopy { throw .mustOffload }
            return try search(row)
        }
        guard let borrowedUnwind else {
            try probe.pass(matchesOf: value, to: documents)
            return try handOn(row: row)
        }
        return try borrowedUnwind.borrow { unwind throws(DocumentError) in
            guard let flow = try probe.take(row, key: value, after: unwind) ?? (unwind.options.keepsEmpty ? nil : .more) else {
                return try handOn(row: row)
            }
            counter?.count += 1
            return flow
        }
    }

    private func handOn(row: ValueBytes) throws(DocumentError) -> Flow {
        try held.append(row)
        return try handOn()
    }

    private func search(_ row: ValueBytes) throws(DocumentError) -> Flow {
        rowCount += 1
        if makeScan != nil, try beginBuild() {
            try held.append(row)
            return .stop
        }
        if probe == nil, join.isSearching, let queue = queueForNextRow() { return try queue.append(row) ? .more : .stop }
        try held.append(row)
        try readKey()
        // A probe is cheaper than leaving the scan of the rows and entering it again.
        guard !join.isSearching, row.count < RowBuffer.largeByteCount else { return .stop }
        return try collect() == nil ? handOn() : .stop
    }

    private func readKey() throws(DocumentError) {
        try key.local.read(held.bytes)
        isHolding = true
    }

    /// Returns whether the next `resume` builds the table. Rows in the queue come before any probe.
    private func beginBuild() throws(DocumentError) -> Bool {
        guard !key.local.hasMetArray, unwind?.options.index == nil else {
            makeScan = nil
            return false
        }
        guard join.spent > 0,
            join.isDueToBuild
                || JoinCosts.shouldBuildTable(documentCount: join.documentCount, spent: join.spent, remaining: remaining)
        else { return false }
        guard queue?.isEmpty ?? true else { return false }
        try work.requirePool()
        builder = JoinTableBuilder(try makeScan.take()!(), on: key.field, fields: innerFields, byteCountMax: byteCountMax, work)
        isBuilding = true
        return true
    }

    /// Continues the build, and then takes the row that has begun it.
    private func build() throws(DocumentError) -> Flow {
        guard try builder!.build() else { return .pause }
        if let table = builder!.table { probe = makeProbe((table, table.finish())) } else { builder = nil }
        let row = exchange(&held, with: RowBuffer(work.context))
        isBuilding = false
        return try withExtendedLifetime(row) { () throws(DocumentError) in try take(row.bytes) }
    }

    private func makeProbe(_ table: JoinProbe.Table) -> JoinProbe {
        JoinProbe(table, local: key.local.path.map(\.name), target, program, stage: number, work)
    }

    override func finish() {
        if let queue, !queue.isEmpty { return queue.close() }
        super.finish()
        if !join.isRepeated { (probe, builder) = (nil, nil) }
    }

    override func park() {
        super.park()
        builder?.park()
    }

    override func restart() {
        super.restart()
        queue = nil
        probe?.restart()
        // A build that a satisfied stage has cut short is not begun again.
        if isBuilding { (builder, isBuilding) = (nil, false) }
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
        if isBuilding { return try build() }
        if let probe, probe.isPending { return try probe.resume(after: unwind!) }
        if !isHolding, let queue {
            try queue.removeFirst(into: &held, key.local)
            try readKey()
        }
        if let flow = try collect() { return flow }
        return try handOn()
    }
}
