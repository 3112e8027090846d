import NexaDocumentModel
import NexaWire

/// `$linearFill`: linear interpolation of null and missing values by the value of `sortBy`. A second
/// cursor finds the end of each gap, so a row is read twice at most.
final class LinearFillFunction: WindowFunction {
    private typealias Point = (x: UpdateNumber, y: UpdateNumber)

    /// The field of a record with the value of `sortBy`.
    private let position: Int
    private let ahead: RecordCursor
    /// The position of the previous row.
    private let previous: RowBuffer
    /// The last row that had a value.
    private var known: Point?

    init(input: Int, position: Int, _ setting: Setting) {
        (self.position, ahead, previous) = (position, setting.makeCursor(), RowBuffer(setting.program.work.context))
        super.init("$linearFill", input: input, setting)
    }

    override func begin() throws(DocumentError) {
        known = nil
        previous.removeAll()
        try ahead.rewind()
    }

    override func value(at current: RecordCursor, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let (x, place): (UpdateNumber, ValueBytes) = (try x(current), current.field(position))
        guard previous.byteCount == 0 || !valuesAreEqual(place, previous.bytes) else {
            throw refuse("needs distinct values of 'sortBy' within a partition")
        }
        previous.removeAll()
        try previous.append(place)
        if let y: UpdateNumber = try y(current) {
            known = (x, y)
            return current.field(input)
        }
        guard let known else { return program.single.null }
        try ahead.advance(to: current.index, work)
        while !ahead.isAtEnd, ahead.field(input).isNullOrMissing { try ahead.advance(to: ahead.index + 1, work) }
        guard !ahead.isAtEnd, let y: UpdateNumber = try y(ahead) else { return program.single.null }
        let (rise, run): Point = (Self.difference(y, known.y), Self.difference(try self.x(ahead), known.x))
        let slope: UpdateNumber =
            rise.isDecimal || run.isDecimal ? .decimal(rise.asDecimal / run.asDecimal) : .float(rise.asDouble / run.asDouble)
        // The slope is no integer, so nothing overflows.
        return try program.value(slope.multiplied(by: Self.difference(x, known.x))!.adding(known.y)!)
    }

    private static func difference(_ left: UpdateNumber, _ right: UpdateNumber) -> UpdateNumber {
        left.subtracting(right) ?? .float(left.asDouble - right.asDouble)
    }

    /// A date counts in milliseconds.
    private func x(_ record: RecordCursor) throws(DocumentError) -> UpdateNumber {
        let value: ValueBytes = record.field(position)
        let date: Timestamp? = value.timestamp
        guard previous.byteCount == 0 || (date == nil) == (previous.bytes.timestamp == nil),
            let whole: UpdateNumber = date.map({ .integer($0.milliseconds) }) ?? UpdateNumber(value)
        else { throw refuse("needs either numbers or dates in 'sortBy', not a value of type \(value.typeName)") }
        guard let rest: UInt32 = date.map({ $0.nanoseconds % 1_000_000 }), rest > 0 else { return whole }
        return .float(whole.asDouble + Double(rest) / 1e6)
    }

    private func y(_ record: RecordCursor) throws(DocumentError) -> UpdateNumber? {
        let value: ValueBytes = record.field(input)
        if value.isNullOrMissing { return nil }
        guard let number = UpdateNumber(value) else {
            throw refuse("needs numbers or null, not a value of type \(value.typeName)")
        }
        return number
    }
}
