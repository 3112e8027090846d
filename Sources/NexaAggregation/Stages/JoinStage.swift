import NexaDocumentModel
import NexaWire

/// A stage that adds to each row an array of documents from another collection.
class JoinStage: Stage {
    /// Where the array goes.
    struct Target {
        /// Writes the value of `variable` into the row.
        let shape: RowShape
        let variable: Int
    }

    final let program: ExpressionProgram
    final let number: Int
    /// The row that waits for its documents, while `isHolding`.
    final var held: RowBuffer
    final var isHolding: Bool = false
    final let documents: ListStage
    private let target: Target
    private let made: RowBuffer

    init(_ target: Target, _ documents: ListStage, _ program: ExpressionProgram, stage number: Int, _ work: WorkClock) {
        (self.target, self.documents, self.program, self.number) = (target, documents, program, number)
        (held, made) = (RowBuffer(work.context), RowBuffer(work.context))
        super.init(work)
    }

    override var isPending: Bool { isHolding }

    override func restart() {
        isHolding = false
        held.release()
        documents.removeAll()
    }

    /// Called once the documents have been copied into the row.
    func endRow() { documents.removeAll() }

    /// Puts the documents into the held row.
    final func handOn() throws(DocumentError) -> Flow {
        isHolding = false
        program.begin(stage: number)
        program.variables[target.variable] = documents.array
        try target.shape.apply(to: held.bytes, of: held.bytes, program, into: made)
        endRow()
        held.release()
        defer { made.release() }
        return try next.take(made.bytes)
    }
}
