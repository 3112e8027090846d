import NexaDocumentModel
import NexaWire

/// A stage that adds to each row an array of documents from another collection.
///
/// If the next stage unwinds that array, a long one is passed to it in chunks, each in a copy of
/// the row. Its size is then not limited, and a `$limit` need not wait for all of it.
class JoinStage: Stage {
    /// Where the array goes.
    struct Target {
        let path: [ArraySlice<UInt8>]
        /// Writes the value of `variable` into the row.
        let shape: RowShape
        let variable: Int
    }

    final let program: ExpressionProgram
    final let number: Int
    final let inner: any RowSource
    /// The row that waits for its documents, while `isHolding`.
    final var held: RowBuffer
    final var isHolding: Bool = false
    final let documents: ListStage
    /// The documents of the held row that earlier chunks had.
    private(set) final var passedCount = 0
    final let target: Target
    private let made: RowBuffer
    private(set) final lazy var unwind = ((counter ?? self).next as? UnwindStage).flatMap {
        $0.options.path == target.path ? $0 : nil
    }

    init(
        _ inner: any RowSource, _ target: Target, _ name: StaticString, _ program: ExpressionProgram, stage number: Int,
        _ work: WorkClock
    ) {
        (self.inner, self.target, self.program, self.number) = (inner, target, program, number)
        (held, made, documents) = (RowBuffer(work.context), RowBuffer(work.context), ListStage(for: name, work))
        super.init(work)
    }

    override var isPending: Bool { isHolding }

    override func restart() {
        (isHolding, passedCount) = (false, 0)
        held.release()
        endRow()
    }

    override func park() { inner.park() }

    override func finish() { inner.finish() }

    /// Called once the documents have been copied into the row.
    func endRow() {
        documents.removeAll()
        inner.restart()
    }

    /// Continues to collect the documents of the held row. Returns nil once `handOn` is due.
    final func collect(chunkByteCount: Int = 64 << 10) throws(DocumentError) -> Flow? {
        if unwind != nil {
            documents.chunkByteCount = chunkByteCount
            // The limit is for the unwound rows, and a nearly full chunk may precede the largest.
            documents.byteCountMax = OutputStage.rowByteCountMax + chunkByteCount
            target.shape.rowByteCountMax = documents.byteCountMax
        }
        let flow = try inner.feed(to: documents)
        guard flow == .stop else { return flow == .pause ? .pause : nil }
        try makeRow(with: documents.array)
        passedCount += documents.count
        documents.removeAll()
        return try passRow()
    }

    /// Puts the documents into the held row, or `array` in their place.
    final func handOn(_ array: ValueBytes? = nil) throws(DocumentError) -> Flow {
        let isPassed = passedCount > 0 && documents.count == 0
        if !isPassed { try makeRow(with: array ?? documents.array) }
        (isHolding, passedCount) = (false, 0)
        endRow()
        held.release()
        return isPassed ? .more : try passRow()
    }

    private func makeRow(with array: ValueBytes) throws(DocumentError) {
        unwind?.firstIndex = passedCount
        program.begin(stage: number)
        program.variables[target.variable] = array
        try target.shape.apply(to: held.bytes, program, into: made)
    }

    private func passRow() throws(DocumentError) -> Flow {
        defer { made.release() }
        return try pass(made.bytes)
    }
}
