import NexaDocumentModel
import NexaWire

/// The answer of a stage to the stage in front of it, which has passed it a row.
enum Flow {
    /// The stage takes the next row.
    case more
    /// No more rows for now: this stage or one behind it has rows to hand on first, needs no more rows, or the answer is full.
    case stop
    /// Of `resume` only: the time of the step is used up.
    case pause
}

/// One stage of a pipeline. Rows are MessagePack maps; their bytes are valid during `take` alone.
///
/// A stage is pending while it has rows that it could not hand on at once, because the stage behind it said `stop` or because it
/// needs all rows first. It gets no more rows until `resume` has handed on the rest. Confined to one thread at a time.
class Stage {
    /// The stage behind this one; `StageChain` holds both.
    final var next: Stage! {
        get { successor?.takeUnretainedValue() }
        set { successor = newValue.map(Unmanaged.passUnretained) }
    }
    private var successor: Unmanaged<Stage>?
    final let work: WorkClock
    /// For EXPLAIN: `StageChain` puts it between this stage and the next.
    final var counter: RowCounter?
    /// The nodes of the program that were compiled for it, those of inner pipelines included.
    final var nodes: Range<Int> = 0..<0

    init(_ work: WorkClock) { self.work = work }

    /// Gives a row to `next`, without counting a reference to that.
    @inline(__always)
    final func pass(_ row: ValueBytes) throws(DocumentError) -> Flow {
        try successor!.borrow { next throws(DocumentError) in try next.take(row) }
    }

    func take(_ row: ValueBytes) throws(DocumentError) -> Flow { try pass(row) }
    /// Takes all rows at once as their number, if the plan says that the scan only counts.
    func take(count: Int) { preconditionFailure("the stage needs rows") }
    /// Tells the stage that no more rows come.
    func finish() throws(DocumentError) {}
    var isPending: Bool { false }
    /// Hands on pending rows. Answers `more` when none is left.
    func resume() throws(DocumentError) -> Flow { .more }
    /// Further rows would not change the result, so the stages in front of this one can end.
    var isSatisfied: Bool { false }
    /// Drops its rows and begins again, in any state. The pipeline of a `$lookup` runs once for each row.
    func restart() {}
    /// Releases the engine's memory while the stream waits.
    func park() {}

    /// What it does with a row does not depend on other rows, so a helper can do it.
    var isStateless: Bool { false }
    /// The pipeline's result does not depend on the order of the rows that this stage takes.
    var ignoresOrder: Bool { isStateless && next.ignoresOrder }
    /// Helpers pay even if all documents reach this stage, since it needs little of each.
    var needsFewBytes: Bool { false }
    /// The stage that replaces this one in a helper, and writes the records for `replay`.
    func makeEncoder() -> EncodingStage { EncodingStage(work) }
    /// Has the effect of `take` with the row of which the record was made.
    func replay(_ record: UnsafeRawBufferPointer) throws(DocumentError) -> Flow { try take(record) }
}

extension Unmanaged {
    /// The caller has to keep the object alive.
    @inline(__always)
    func borrow(_ body: (Instance) throws(DocumentError) -> Flow) throws(DocumentError) -> Flow {
        var failure: DocumentError?
        let flow: Flow = _withUnsafeGuaranteedRef { object in
            do throws(DocumentError) { return try body(object) } catch { failure = error }
            return .stop
        }
        if let failure { throw failure }
        return flow
    }
}

/// A stage that makes a new row of each row.
///
/// A large row is handed on only after `take` has returned, when the stage in front has freed its own. So a chain of such stages
/// holds two large rows at a time, and can pause between any two stages.
class RewritingStage: Stage {
    final let program: ExpressionProgram
    final let number: Int
    /// Empty when `take` begins.
    final let made: RowBuffer
    private var isHolding: Bool = false

    init(_ program: ExpressionProgram, stage number: Int, _ work: WorkClock) {
        self.program = program
        self.number = number
        made = RowBuffer(work.context)
        super.init(work)
    }

    /// Ends `take`, with the new row in `made`.
    @inline(__always)
    final func handOn() throws(DocumentError) -> Flow {
        try work.note(made.byteCount)
        guard made.byteCount >= RowBuffer.largeByteCount else { return try resume() }
        program.begin(stage: number)
        isHolding = true
        return .stop
    }

    final override var isStateless: Bool { true }
    final override var isPending: Bool { isHolding }

    final override func restart() {
        isHolding = false
        made.release()
    }

    final override func resume() throws(DocumentError) -> Flow {
        isHolding = false
        defer { made.release() }
        return try pass(made.bytes)
    }
}

/// The stages of a pipeline. The last one keeps the rows that come out.
///
///     rows ─► stage ─► stage ─► ... ─► last
///                        └ pending ones go on first, the last one before those in front of it
struct StageChain {
    enum State {
        /// The first stage takes rows.
        case open
        /// The last stage is full.
        case full
        case paused
        case done
    }

    let stages: [Stage]
    /// How many stages, counted from the first, have been told that no more rows come.
    private var finishedCount = 0

    /// `stages` has one at least.
    init(_ stages: [Stage]) {
        self.stages = stages
        for (stage, next) in zip(stages, stages.dropFirst()) {
            stage.counter?.next = next
            stage.next = stage.counter ?? next
        }
    }

    var first: Stage { stages[0] }
    private var last: Stage { stages[stages.count - 1] }

    /// The joins that get a row for every match of the scan, and not only until a limit is reached.
    var exhaustiveJoins: [LookupStage] {
        let leading = stages.prefix { $0.isStateless || $0 is JoinStage }
        guard let end = stages.dropFirst(leading.count).first, end.needsFewBytes || end is SortStage || end === last
        else { return [] }
        return leading.compactMap { $0 as? LookupStage }
    }

    mutating func restart() {
        finishedCount = 0
        for stage in stages { stage.restart() }
    }

    func park() { for stage in stages { stage.park() } }

    /// Has pending stages hand on their rows until none is pending, the last one is full or the time is up. `isInputOver`: the
    /// first stage gets no more rows, so the stages are finished one after the other.
    mutating func run(isInputOver: Bool) throws(DocumentError) -> State {
        while true {
            if let satisfied = stages.lastIndex(where: \.isSatisfied), satisfied >= finishedCount {
                // Rows that are pending in front of the satisfied stage are not needed either.
                try stages[satisfied].finish()
                finishedCount = satisfied + 1
            }
            if last.isPending { return .full }
            let start = max(0, finishedCount - 1)
            if let index = stages[start...].lastIndex(where: \.isPending) {
                if case .pause = try stages[index].resume() { return .paused }
                // A stage may have used up the time and still have returned `stop` or `more`.
                if !last.isPending, try first.work.isTimeUp(after: 0) { return .paused }
                continue
            }
            if finishedCount == stages.count { return .done }
            guard isInputOver || finishedCount > 0 else { return .open }
            try stages[finishedCount].finish()
            finishedCount += 1
        }
    }
}
