import NexaDocumentModel
import NexaQuery
import NexaWire

/// A helper's copy of the stateless stages at the beginning of a pipeline. Its records are what the
/// first other stage replays.
final class PipelineEncoder: MorselEncoder {
    private var chain: StageChain
    private let first: Stage
    private let last: EncodingStage
    private var rows: DocumentRows

    init(_ stages: [Stage], computing computed: ComputedFields, fields: [[UInt8]]?, _ work: WorkClock) {
        last = stages.first { !$0.isStateless }?.makeEncoder() ?? EncodingStage(work)
        chain = StageChain(stages.prefix { $0.isStateless } + [last])
        first = chain.first
        rows = DocumentRows(computing: computed, fields: fields, for: stages.first ?? last)
    }

    func begin(_ morsel: Morsel) throws(DocumentError) {
        // A morsel can end only between two documents, so no stage may pause.
        try last.work.begin(StepBudget(nanoseconds: .max))
        last.begin(morsel)
    }

    func encode(_ document: DocumentView, to morsel: Morsel) throws(DocumentError) {
        guard try first.take(rows.row(of: document)) != .more else { return }
        while try chain.run(isInputOver: false) != .open {}
    }
}

/// The last stage of a helper, which writes a record for `Stage.replay`: by default, the row.
class EncodingStage: Stage {
    /// The helper holds it while it runs.
    private var morsel: Unmanaged<Morsel>?

    func begin(_ morsel: Morsel) { self.morsel = .passUnretained(morsel) }

    func encode(_ row: ValueBytes, to morsel: Morsel) throws(DocumentError) { try morsel.append(row) }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        try morsel!.borrow { morsel throws(DocumentError) in
            try morsel.beginRecord()
            try encode(row, to: morsel)
            morsel.endRecord()
            return .more
        }
    }
}
