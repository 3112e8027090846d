import NexaDocumentModel
import NexaQuery
import NexaSystem
import NexaWire

/// `$match`
final class MatchStage: Stage {
    let filter: CompiledFilter
    private var progress = FilterProgress()

    init(_ filter: CompiledFilter, _ work: WorkClock) {
        self.filter = filter
        super.init(work)
    }

    override var isStateless: Bool { true }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        try work.matches(row, filter, &progress) ? try pass(row) : .more
    }
}

/// `$skip`
final class SkipStage: Stage {
    private let count: Int
    private var remaining: Int

    init(_ count: Int, _ work: WorkClock) {
        (self.count, remaining) = (count, count)
        super.init(work)
    }

    override func restart() { remaining = count }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        guard remaining > 0 else { return try pass(row) }
        remaining -= 1
        return .more
    }

    override func take(count: Int) { next.take(count: max(0, count - remaining)) }

    /// The stage for which the scan may skip matches without reading them.
    static func served(by scan: Scan?, among stages: [Stage]) -> SkipStage? {
        scan?.skipCount ?? 0 > 0 ? stages[stages[0] is SortStage ? 1 : 0] as? SkipStage : nil
    }

    /// Has the scan skip as many of the rows as it can. False: time is up.
    func pass(_ scan: MatchScan, _ clock: inout StepClock, behind sort: SortStage?) throws(DocumentError) -> Bool {
        let before = remaining
        defer { sort?.counter?.count += before - remaining }
        return try scan.skip(&remaining, &clock, work.context)
    }
}

/// `$limit`
final class LimitStage: Stage {
    let count: Int
    private var remaining: Int

    init(_ count: Int, _ work: WorkClock) {
        (self.count, remaining) = (count, count)
        super.init(work)
    }

    override func restart() { remaining = count }

    override var isSatisfied: Bool { remaining == 0 }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        guard remaining > 0 else { return .stop }
        remaining -= 1
        let flow = try pass(row)
        return remaining == 0 ? .stop : flow
    }
}

/// `$count`: one row with the number of rows, and none if there were none.
final class CountStage: Stage {
    private let name: [UInt8]
    private var count = 0
    private var isFinished = false

    init(name: [UInt8], _ work: WorkClock) {
        self.name = name
        super.init(work)
    }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        count += 1
        return .more
    }

    override func take(count: Int) { self.count += count }

    private final class Encoder: EncodingStage {
        override func encode(_ row: ValueBytes, to morsel: Morsel) {}
    }

    override var needsFewBytes: Bool { true }
    override var ignoresOrder: Bool { true }

    override func makeEncoder() -> EncodingStage { Encoder(work) }

    override func finish() { isFinished = true }

    override func restart() { (count, isFinished) = (0, false) }

    override var isPending: Bool { isFinished && count > 0 }

    override func resume() throws(DocumentError) -> Flow {
        let row = OutputBytes(capacity: 64 + name.count)
        row.writeMapHeader(1)
        name.withUnsafeBytes { row.writeString(bytes: $0) }
        row.writeInt(count)
        count = 0
        return try withExtendedLifetime(row) { () throws(DocumentError) in try next.take(row.bytes) }
    }
}

/// `$replaceRoot`: a map within the row, or made of it, becomes the row.
final class ReplaceRootStage: RewritingStage {
    private let expression: Int32

    init(_ expression: Int32, _ program: ExpressionProgram, stage number: Int, _ work: WorkClock) {
        self.expression = expression
        super.init(program, stage: number, work)
    }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        program.begin(stage: number)
        let value = try program.evaluate(expression, row)
        guard value.isMap else {
            throw PipelineError.refuse(
                stage: number, "$replaceRoot", "needs an object as the new row, not a value of type \(value.typeName)")
        }
        // Copied, because `value` may lie in the scratch memory, which the next stage overwrites.
        try made.append(value)
        return try handOn()
    }
}
