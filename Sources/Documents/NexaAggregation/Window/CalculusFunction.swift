import NexaDocumentModel
import NexaWire

/// `$derivative` and `$integral` of the input by the value of `sortBy`: the slope between the ends
/// of the frame, and the area by the trapezoidal rule.
final class CalculusFunction: FrameFunction {
    private typealias Point = (x: Double, y: Double)

    private let isIntegral: Bool
    /// The field of a record with the value of `sortBy`.
    private let position: Int
    /// The milliseconds of the unit; nil: the positions are numbers.
    private let unit: Double?
    private var area = AccumulatorState()
    private var previous: Point?

    init(_ name: String, input: Int, position: Int, unit: Double?, _ frame: WindowFrame, _ setting: Setting) {
        (isIntegral, self.position, self.unit) = (name == "$integral", position, unit)
        super.init(name, input: input, frame, setting)
    }

    override func reset() { (area, previous) = (AccumulatorState(), nil) }

    override func add(_ record: RecordCursor) throws(DocumentError) {
        guard isIntegral else { return }
        let next: Point = try point(record)
        area.add(float: previous.map { (next.x - $0.x) * (next.y + $0.y) / 2 } ?? (next.x.isNaN || next.y.isNaN ? .nan : 0))
        previous = next
    }

    override func remove(_ record: RecordCursor) -> Bool { !isIntegral }

    override func result() throws(DocumentError) -> ValueBytes {
        guard !isEmpty else { return program.single.null }
        if isIntegral { return try program.value(.float(area.floatSum / (unit ?? 1))) }
        let (first, last): (Point, Point) = (try point(lower), try point(last()))
        guard last.x - first.x != 0 else { return program.single.null }
        return try program.value(.float((last.y - first.y) / (last.x - first.x) * (unit ?? 1)))
    }

    private func point(_ record: RecordCursor) throws(DocumentError) -> Point {
        let (position, value): (ValueBytes, ValueBytes) = (record.field(position), record.field(input))
        guard let x = unit == nil ? UpdateNumber(position)?.asDouble : Self.milliseconds(position) else {
            throw refuse(
                "\(unit == nil ? "without a 'unit' needs numbers" : "with a 'unit' needs dates") in 'sortBy', "
                    + "not a value of type \(position.typeName)")
        }
        guard let y = UpdateNumber(value)?.asDouble ?? (isIntegral ? nil : Self.milliseconds(value)) else {
            throw refuse("needs numbers as 'input', not a value of type \(value.typeName)")
        }
        return (x, y)
    }

    private static func milliseconds(_ value: ValueBytes) -> Double? {
        value.timestamp.map { Double($0.seconds) * 1000 + Double($0.nanoseconds) / 1e6 }
    }
}
