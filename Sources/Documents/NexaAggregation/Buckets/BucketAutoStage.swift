import NexaDocumentModel
import NexaQuery
import NexaWire

/// The first part of `$bucketAuto`. It sorts the values of `groupBy` to find the boundaries, then
/// replays each row's arguments in their original order to the `GroupStage` behind it, with the
/// bucket as the key. The rows themselves are not kept.
final class BucketAutoStage: Stage {
    struct Plan {
        let key: Int32
        let arguments: [Int32]
        let bucketCount: Int
        let granularity: Granularity?
    }

    private enum Phase {
        case collecting, sorting, replaying, over
    }

    /// A value is sorted as `{k: value}`. An array would sort by its smallest element, so it becomes
    /// the only element of another one.
    private static let wrapper: [UInt8] = [0x81, 0xA1, 0x6B]
    private static let order = SortSpec(
        keys: [SortSpec.Key(path: Array("k".utf8).withUnsafeBytes { FieldPath($0)! }, isDescending: false)])

    private let plan: Plan
    private let program: ExpressionProgram
    private let number: Int
    private let byteCountMax: Int
    private var phase: Phase = .collecting
    private var sorter: ExternalSort?
    private let records: RecordList
    private let cursor: RecordCursor
    private var boundaries: BucketBoundaries?
    private let made: RowBuffer

    init(_ plan: Plan, byteCountMax: Int, _ program: ExpressionProgram, stage number: Int, _ work: WorkClock) {
        (self.plan, self.byteCountMax, self.program, self.number) = (plan, byteCountMax, program, number)
        records = RecordList(byteCountMax: byteCountMax, work.context)
        (cursor, made) = (RecordCursor(records, work.context), RowBuffer(work.context))
        super.init(work)
        restart()
    }

    override func restart() {
        (phase, boundaries) = (.collecting, nil)
        sorter = ExternalSort(
            SortSpec(keys: Self.order.keys, collation: work.collation), capacity: .max, byteCountMax: byteCountMax, work.context)
        records.removeAll()
    }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        program.begin(stage: number)
        let found: ValueBytes = try program.evaluate(plan.key, row)
        let key: ValueBytes = found.count > 0 ? found : program.single.null
        if plan.granularity != nil, !(UpdateNumber(key).map { $0.asDouble >= 0 } ?? false) {
            throw PipelineError.refuse(
                stage: number, "$bucketAuto", "with a 'granularity' needs numbers that are not negative or NaN")
        }
        try records.beginRecord()
        try records.append(field: key)
        for argument in plan.arguments { try records.append(field: try program.evaluate(argument, row)) }
        try records.endRecord()
        made.release()
        try made.append(Self.wrapper)
        if key.isArray { made.output.writeArrayHeader(1) }
        try made.append(key)
        let sorter: ExternalSort = sorter!
        try withUnsafeBytes(of: records.count.bigEndian) { ordinal throws(DocumentError) in
            try sorter.offer(DocumentView(key: ordinal, bytes: made.bytes, flags: [], lsn: 0))
        }
        return sorter.isPending ? .stop : .more
    }

    override func finish() throws(DocumentError) {
        phase = .sorting
        sorter!.finish()
        try records.finish()
        boundaries = BucketBoundaries(
            countMax: plan.bucketCount, valueCount: records.count, plan.granularity, work.collation, work.context)
    }

    override var isPending: Bool { phase == .collecting ? sorter!.isPending : phase != .over }

    override func resume() throws(DocumentError) -> Flow {
        guard let sorter else { return try replay() }
        guard try sorter.resume(work.isTimeUp) else { return .pause }
        guard let boundaries else { return .more }
        while let wrapped = sorter.current?.document.bytes {
            let value = ValueBytes(rebasing: wrapped.dropFirst(Self.wrapper.count))
            try boundaries.add(value.isArray ? ValueBytes(rebasing: value.dropFirst()) : value)
            try sorter.advance()
            if try work.isTimeUp(after: wrapped.count) { return .pause }
        }
        try boundaries.finish()
        try cursor.rewind()
        (self.sorter, phase) = (nil, .replaying)
        return .more
    }

    private func replay() throws(DocumentError) -> Flow {
        let boundaries: BucketBoundaries = boundaries!
        while !cursor.isAtEnd {
            var arguments: ValueBytes = cursor.fields
            let bucket: Int = boundaries.bucket(of: arguments.takeField())
            let (lower, upper): (ValueBytes, ValueBytes) = (boundaries[bucket], boundaries[bucket + 1])
            made.release()
            try made.reserve(lower.count + upper.count + arguments.count)
            let output: OutputBytes = made.output
            output.appendBE(UInt32(0))
            output.writeMapHeader(2)
            output.writeString("min")
            output.append(lower)
            output.writeString("max")
            output.append(upper)
            output.storeBE(UInt32(output.byteCount - 4), at: 0)
            output.append(arguments)
            let flow: Flow = try next.replay(made.bytes)
            try cursor.advance()
            if flow == .stop { return .stop }
            if try work.isTimeUp(after: made.byteCount) { return .pause }
        }
        (phase, self.boundaries) = (.over, nil)
        records.removeAll()
        return .more
    }
}
