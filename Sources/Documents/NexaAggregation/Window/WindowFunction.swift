import NexaDocumentModel
import NexaQuery
import NexaWire

/// One output of `$setWindowFields`. It is asked for each row of a partition, in order.
class WindowFunction {
    /// What all functions of a stage share.
    struct Setting {
        let records: RecordList
        let program: ExpressionProgram
        let stage: Int

        func makeCursor() -> RecordCursor { RecordCursor(records, program.work.context) }
    }

    final let program: ExpressionProgram
    final let work: WorkClock
    final let stage: Int
    final let name: String
    /// The field of a record that holds the function's argument.
    final let input: Int

    init(_ name: String, input: Int, _ setting: Setting) {
        (self.name, self.input, program, work, stage) = (name, input, setting.program, setting.program.work, setting.stage)
    }

    /// Begins a partition, which has at least one row.
    func begin() throws(DocumentError) {}

    /// Valid until the next call, or the next `begin` of the program.
    func value(at current: RecordCursor, _ row: ValueBytes) throws(DocumentError) -> ValueBytes { program.single.null }

    final func orNull(_ value: ValueBytes) -> ValueBytes { value.count > 0 ? value : program.single.null }

    final func refuse(_ what: String) -> DocumentError { PipelineError.refuse(stage: stage, name, what) }
}

/// `$documentNumber`, `$rank` and `$denseRank`. Rows with equal sort values are peers.
final class RankFunction: WindowFunction {
    private let keys: [SortSpec.Key]
    private let isDense: Bool
    /// The sort values of the previous row, as fields.
    private var previous: RowBuffer
    private var values: RowBuffer
    private var rank: Int = 0

    /// Without `keys` no rows are peers.
    init(_ name: String, _ keys: [SortSpec.Key], isDense: Bool, _ setting: Setting) {
        (self.keys, self.isDense) = (keys, isDense)
        (previous, values) = (RowBuffer(setting.program.work.context), RowBuffer(setting.program.work.context))
        super.init(name, input: 0, setting)
    }

    override func begin() { rank = 0 }

    override func value(at current: RecordCursor, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        var isPeer: Bool = rank > 0 && !keys.isEmpty
        var earlier: ValueBytes = previous.bytes
        values.removeAll()
        for key in keys {
            let value: ValueBytes =
                switch key.path.sortValue(in: row, descending: key.isDescending, collation: work.collation) {
                case .emptyArray: .none
                case .missing: program.single.null
                case .value(let value): value
                }
            try values.append(field: value)
            guard isPeer else { continue }
            let other: ValueBytes = earlier.takeField()
            isPeer = value.isEmpty || other.isEmpty ? value.count == other.count : work.collation.equates(value, other)
        }
        swap(&previous, &values)
        if !isPeer { rank = isDense ? rank + 1 : current.index + 1 }
        return try program.value(rank)
    }
}

/// `$shift`: SQL's LAG and LEAD.
final class ShiftFunction: WindowFunction {
    private let distance: Int
    private let fallback: Int32
    private let cursor: RecordCursor

    init(input: Int, by distance: Int, fallback: Int32, _ setting: Setting) {
        (self.distance, self.fallback, cursor) = (distance, fallback, setting.makeCursor())
        super.init("$shift", input: input, setting)
    }

    override func begin() throws(DocumentError) { try cursor.rewind() }

    override func value(at current: RecordCursor, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let target: Int = current.index + distance
        try cursor.advance(to: target, work)
        let value: ValueBytes = target < 0 || cursor.isAtEnd ? .none : cursor.field(input)
        return value.count > 0 ? value : orNull(try program.evaluate(fallback, .none))
    }
}

/// `$locf`: last observation carried forward.
final class CarryFunction: WindowFunction {
    private let last: RowBuffer

    init(input: Int, _ setting: Setting) {
        last = RowBuffer(setting.program.work.context)
        super.init("$locf", input: input, setting)
    }

    override func begin() { last.release() }

    override func value(at current: RecordCursor, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let value: ValueBytes = current.field(input)
        if !value.isNullOrMissing {
            last.release()
            try last.append(value)
        }
        return orNull(last.bytes)
    }
}

/// `$expMovingAvg`. Other values than numbers leave the average as it is.
final class MovingAverageFunction: WindowFunction {
    private let alpha: Double
    private var average: Double?

    init(input: Int, alpha: Double, _ setting: Setting) {
        self.alpha = alpha
        super.init("$expMovingAvg", input: input, setting)
    }

    override func begin() { average = nil }

    override func value(at current: RecordCursor, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        if let number = UpdateNumber(current.field(input))?.asDouble {
            average = average.map { number * alpha + $0 * (1 - alpha) } ?? number
        }
        guard let average else { return program.single.null }
        return try program.value(.float(average))
    }
}
