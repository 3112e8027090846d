import NexaDocumentModel
import NexaWire

/// The rows around the current one over which a function is computed: SQL's window frame.
struct WindowFrame {
    enum Bound {
        case unbounded
        /// A number of rows from the current one.
        case offset(Int)
        /// An expression on the current row, to compare with each record's `position`. With a
        /// `distance`, it adds that to the row's own position.
        case value(Int32, distance: Int32? = nil)
    }

    var lower: Bound = .unbounded
    var upper: Bound = .unbounded
    /// For a range: the field of a record with the value of `sortBy`, and whether it must be a date.
    var position: (field: Int, isDate: Bool)?
}

/// A function over a frame, both ends of which only move forward.
///
/// Rows are added as they enter. If the function cannot remove one that leaves, its state is
/// computed again from the whole frame, so each row then costs as much as the frame is long.
class FrameFunction: WindowFunction {
    private let frame: WindowFrame
    /// At the first row of the frame, and behind its last one.
    final let lower: RecordCursor
    final let upper: RecordCursor
    /// Free for `result`.
    final let scan: RecordCursor
    private var isStale: Bool = false

    init(_ name: String, input: Int, _ frame: WindowFrame, _ setting: Setting) {
        (self.frame, lower, upper, scan) = (frame, setting.makeCursor(), setting.makeCursor(), setting.makeCursor())
        super.init(name, input: input, setting)
    }

    func reset() {}
    func add(_ record: RecordCursor) throws(DocumentError) {}
    /// False if it cannot.
    func remove(_ record: RecordCursor) throws(DocumentError) -> Bool { true }
    func result() throws(DocumentError) -> ValueBytes { program.single.null }

    final var isEmpty: Bool { lower.index == upper.index }

    final override func begin() throws(DocumentError) {
        try lower.rewind()
        try upper.rewind()
        try scan.rewind()
        isStale = false
        reset()
    }

    final override func value(at current: RecordCursor, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let origin: Int? = frame.position == nil ? nil : try position(current).smallInteger
        let least: ValueBytes = try limit(frame.lower, origin, row)
        let greatest: ValueBytes = try limit(frame.upper, origin, row)
        while !lower.isAtEnd, try compare(lower, frame.lower, least, current) < 0 {
            if isEmpty { try upper.advance() } else if !isStale { isStale = try !remove(lower) }
            try lower.advance()
        }
        while !upper.isAtEnd, try compare(upper, frame.upper, greatest, current) <= 0 {
            if !isStale { try add(upper) }
            try upper.advance()
        }
        if isStale {
            isStale = false
            reset()
            try eachRecord(add)
        }
        return try result()
    }

    final func eachRecord(_ body: (RecordCursor) throws(DocumentError) -> Void) throws(DocumentError) {
        try scan.move(to: lower)
        while scan.index < upper.index {
            try work.note(scan.fields.count)
            try body(scan)
            try scan.advance()
        }
    }

    /// The last row of a frame that is not empty.
    final func last() throws(DocumentError) -> RecordCursor {
        try scan.advance(to: upper.index - 1, work)
        return scan
    }

    private func limit(_ bound: WindowFrame.Bound, _ origin: Int?, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        guard case .value(let expression, let distance) = bound else { return .none }
        guard let origin, let distance else { return try program.evaluate(expression, row) }
        return try program.value(origin + Int(distance))
    }

    /// Negative if the record lies before the bound, positive if behind it.
    @inline(__always)
    private func compare(_ record: RecordCursor, _ bound: WindowFrame.Bound, _ limit: ValueBytes, _ current: RecordCursor)
        throws(DocumentError) -> Int
    {
        try work.note(record.fields.count)
        switch bound {
        case .unbounded: return 0
        case .offset(let offset): return record.index - current.index - offset
        case .value:
            let position: ValueBytes = try position(record)
            return position.smallDifference(limit) ?? Int(compareValues(position, limit))
        }
    }

    private func position(_ record: RecordCursor) throws(DocumentError) -> ValueBytes {
        let (field, isDate): (Int, Bool) = frame.position!
        let value: ValueBytes = record.field(field)
        guard isDate ? value.timestamp != nil : value.smallInteger != nil || UpdateNumber(value) != nil else {
            throw refuse(
                "with a range \(isDate ? "and a 'unit' needs dates" : "and no 'unit' needs numbers") in 'sortBy', "
                    + "not a value of type \(value.typeName)")
        }
        return value
    }
}

/// `$first` and `$last`.
final class EndFunction: FrameFunction {
    private let isLast: Bool

    override init(_ name: String, input: Int, _ frame: WindowFrame, _ setting: Setting) {
        isLast = name == "$last"
        super.init(name, input: input, frame, setting)
    }

    override func result() throws(DocumentError) -> ValueBytes {
        isEmpty ? program.single.null : orNull((isLast ? try last() : lower).field(input))
    }
}
