import NexaDocumentModel
import NexaWire

/// Any accumulator of `$group` over a frame, as a table with one group.
class AccumulatorFunction: FrameFunction {
    private let table: GroupTable
    private var group: GroupTable.Group?
    /// The group's row; no bytes if the group has changed since.
    private let made: RowBuffer

    init(_ accumulator: Accumulator, input: Int, _ frame: WindowFrame, _ setting: Setting) {
        table = GroupTable([accumulator], for: "A window", setting.program.work)
        made = RowBuffer(setting.program.work.context, for: "A window")
        super.init(accumulator.operation.rawValue, input: input, frame, setting)
    }

    override func reset() { removeGroup() }

    override func add(_ record: RecordCursor) throws(DocumentError) { try addToGroup(record) }

    override func remove(_ record: RecordCursor) throws(DocumentError) -> Bool { false }

    override func result() throws(DocumentError) -> ValueBytes {
        if made.byteCount == 0 { try table.appendRow(try makeGroup(), stage: stage, to: made) }
        // The header of the map, the name `_id` and its null come first.
        return ValueBytes(rebasing: made.bytes.dropFirst(6 + table.accumulators[0].name.count))
    }

    final func removeGroup() {
        group = nil
        table.removeAll()
        made.release()
    }

    final func addToGroup(_ record: RecordCursor) throws(DocumentError) {
        made.removeAll()
        try table.take(record.field(input), 0, of: try makeGroup())
    }

    private func makeGroup() throws(DocumentError) -> GroupTable.Group {
        if group == nil { group = try table.group(program.single.null) }
        return group!
    }
}

/// `$sum`, `$avg` and `$count` over a frame whose lower end moves, in constant time for each row:
/// a number that leaves is subtracted.
final class SlidingSumFunction: AccumulatorFunction {
    /// A larger double would absorb smaller ones, or its subtraction would leave a visible residue.
    private static let magnitudeMax: Double = 0x1p53

    private let operation: Accumulator.Operation
    private var integers: Int128 = 0
    private var floats = AccumulatorState()
    private var (count, floatCount): (Int, Int) = (0, 0)
    /// Numbers in the frame that cannot be subtracted. While there are any, it is summed for each row.
    private var otherCount: Int = 0

    override init(_ accumulator: Accumulator, input: Int, _ frame: WindowFrame, _ setting: Setting) {
        operation = accumulator.operation
        super.init(accumulator, input: input, frame, setting)
    }

    override func reset() { (integers, floats, count, floatCount, otherCount) = (0, AccumulatorState(), 0, 0, 0) }

    override func add(_ record: RecordCursor) { change(by: record.field(input), sign: 1) }

    override func remove(_ record: RecordCursor) -> Bool {
        change(by: record.field(input), sign: -1)
        return true
    }

    private func change(by value: ValueBytes, sign: Int) {
        let number: UpdateNumber? = UpdateNumber(value)
        if case .integer(let whole) = number {
            integers += Int128(sign) * whole
            count += sign
        } else if case .float(let real) = number, real.magnitude <= Self.magnitudeMax {
            floats.add(float: Double(sign) * real)
            count += sign
            floatCount += sign
            if floatCount == 0 { floats = AccumulatorState() }
        } else if number != nil || value.kind == .ext {
            otherCount += sign
        }
    }

    override func result() throws(DocumentError) -> ValueBytes {
        if operation == .count { return try program.value(upper.index - lower.index) }
        var total: AccumulatorState = floats
        (total.integers, total.floatCount) = (integers, Int64(floatCount))
        guard otherCount == 0, let sum = total.sum else {
            removeGroup()
            try eachRecord(addToGroup)
            return try super.result()
        }
        if operation == .sum { return try program.value(sum) }
        return count == 0 ? program.single.null : try program.value(.float(total.floatSum / Double(count)))
    }
}

/// `$min` and `$max` over a frame whose lower end moves, in amortized constant time for each row:
/// a monotonic queue holds the values that can still become the result.
final class SlidingExtremeFunction: FrameFunction {
    private let sign: Int
    private let bytes: RowBuffer
    /// The queue begins at `head`.
    private var entries: ReservedList<(index: Int, bytes: Range<Int>)>
    private var head: Int = 0

    override init(_ name: String, input: Int, _ frame: WindowFrame, _ setting: Setting) {
        sign = name == "$min" ? 1 : -1
        bytes = RowBuffer(setting.program.work.context, for: "A window")
        entries = ReservedList(setting.program.work.context, for: "A window")
        super.init(name, input: input, frame, setting)
    }

    private func value(_ place: Int) -> ValueBytes { ValueBytes(rebasing: bytes.bytes[entries.elements[place].bytes]) }

    override func reset() {
        head = 0
        entries.removeAll()
        bytes.release()
    }

    override func add(_ record: RecordCursor) throws(DocumentError) {
        let new: ValueBytes = record.field(input)
        if new.isNullOrMissing { return }
        while entries.count > head {
            let last: ValueBytes = value(entries.count - 1)
            guard sign * (new.smallDifference(last) ?? Int(work.collation.compareWithTimes(new, last))) < 0 else { break }
            bytes.output.truncate(to: entries.elements.removeLast().bytes.lowerBound)
        }
        try entries.append((record.index, bytes.byteCount..<bytes.byteCount + new.count))
        try bytes.append(new)
    }

    /// Once most of the memory lies before the head, the queue is built again. The frame has moved by
    /// its own length since the last time, so that adds a constant to each row.
    override func remove(_ record: RecordCursor) -> Bool {
        if head < entries.count, entries.elements[head].index == record.index { head += 1 }
        return head < max(64, upper.index - lower.index)
    }

    override func result() -> ValueBytes { head < entries.count ? value(head) : program.single.null }
}
