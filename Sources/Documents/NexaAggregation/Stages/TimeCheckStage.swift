import NexaDocumentModel
import NexaWire

/// Stands in front of a stage that sorts or groups by keys which may hold server times beside other
/// values. That stage uses the order of values, so this one fails if a key mixes server times with
/// times that would not fall into place among them.
final class TimeCheckStage: Stage {
    /// The forms that a key has had.
    private struct Forms {
        var hasServerTime: Bool = false
        var hasOtherTime: Bool = false

        mutating func add(_ value: ValueBytes) {
            if value.isArray {
                var elements = ElementWalk(value)
                while let element = elements.next() { add(element) }
            } else if value.hasServerTimeShape {
                hasServerTime = true
            } else if value.timestamp != nil {
                hasOtherTime = true
            } else if let text = value.textBytes, let parsed = Timestamp.parse(text) {
                // In UTC and in the same notation, strings of any precision sort by time.
                let hasSeparator: Bool = text.count <= 10 || text[10] == UInt8(ascii: "T")
                let isAlike: Bool = hasSeparator && text.count >= 10 && text[4] == UInt8(ascii: "-")
                if !isAlike || (parsed.offset ?? 0) != 0 { hasOtherTime = true }
            }
        }
    }

    private let keys: [Int32]
    private var forms: [Forms]
    private let name: String
    private let program: ExpressionProgram
    private let number: Int

    /// `name`: that of the stage behind it.
    init(_ keys: [Int32], for name: String, _ program: ExpressionProgram, stage number: Int, _ work: WorkClock) {
        (self.keys, self.name, self.program, self.number) = (keys, name, program, number)
        forms = keys.map { _ in Forms() }
        super.init(work)
    }

    override var ignoresOrder: Bool { next.ignoresOrder }

    override func restart() { forms = keys.map { _ in Forms() } }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        program.begin(stage: number)
        for index in keys.indices {
            let value: ValueBytes = try program.evaluate(keys[index], row)
            try work.note(value.count)
            forms[index].add(value)
            guard forms[index].hasServerTime, forms[index].hasOtherTime else { continue }
            throw PipelineError.refuse(
                stage: number, name,
                "has a key that mixes the strings of '_created_at' or '_updated_at' with other dates: convert it with $toDate")
        }
        return try pass(row)
    }
}
