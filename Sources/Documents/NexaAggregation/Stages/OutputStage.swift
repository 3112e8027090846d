import NexaDocumentModel
import NexaQuery
import NexaWire

/// The last stage: appends the rows to the answer, as far as the step's budget goes.
final class OutputStage: Stage {
    /// The largest row: what one frame of the default size can carry.
    static let rowByteCountMax = DocumentSplice.documentByteCountMax

    /// The most levels of nesting in a row: more than in a document, because a row can hold whole documents.
    private static let depthMax = 128
    /// Whether the pipeline can make rows that are deeper.
    private let checksDepth: Bool

    private var output: OutputBytes?
    private var countEnd = 0
    private var byteEnd = 0
    /// Rows appended so far.
    private(set) var count = 0

    /// `nesting`: levels that the pipeline may add to those of documents.
    init(nesting: Int, _ work: WorkClock) {
        checksDepth = nestingDepthMax + nesting > Self.depthMax
        super.init(work)
    }

    /// Begins a step.
    func begin(_ output: OutputBytes, _ budget: StepBudget) {
        self.output = output
        countEnd = budget.documentCountMax == .max ? .max : count + budget.documentCountMax
        let (end, overflow) = output.byteCount.addingReportingOverflow(budget.byteCountMax)
        byteEnd = overflow ? .max : end
    }

    func end() { output = nil }

    /// Pending means full here: the next step brings a new budget.
    override var isPending: Bool { output.map { count >= countEnd || $0.byteCount >= byteEnd } ?? true }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        guard row.count <= Self.rowByteCountMax else { throw Self.rowTooLarge }
        guard !checksDepth || payloadIsValid(row, depthMax: Self.depthMax) else {
            throw DocumentError(.resultTooLarge, "A row of the result nests deeper than \(Self.depthMax) levels")
        }
        output!.append(row)
        count += 1
        return isPending ? .stop : .more
    }

    static var rowTooLarge: DocumentError {
        DocumentError(
            .resultTooLarge, "A row of the result has more than \(rowByteCountMax) bytes",
            details: [.init("limit", .int(Int64(rowByteCountMax)))])
    }
}
