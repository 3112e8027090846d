import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// The parameters of a DISTINCT. The bytes are those of the request, as in `QuerySpec`.
package struct DistinctSpec {
    /// A dotted path.
    package var field: UnsafeRawBufferPointer
    package var filter = UnsafeRawBufferPointer(start: nil, count: 0)
    /// The most values, the lowest of all; nil: all.
    package var limit: Int?
    /// As in `QuerySpec`.
    package var hint: String?
    package var collation: Collation = .binary
    package var shape: DocumentShape = []
    package var atLeast: LSN = 0
    /// Give up with TIMEOUT when `MonotonicClock` reaches this.
    package var deadline: UInt64?
    /// As in `QuerySpec`.
    package var mayBlock = true
    /// The most bytes of all values together.
    package var resultByteCountMax = 16 << 20

    package init(field: UnsafeRawBufferPointer) { self.field = field }
}

/// The distinct values of a field among the matches of a filter, in steps.
package final class DistinctQuery: TriedRead {
    package let context: WorkContext
    /// The position that the query reads.
    package var lsn: LSN { matches.lsn }
    package var plan: QueryPlan { matches.plan }
    package var triedScan: MatchScan? { matches }
    package var scannedCount: Int { matches.scannedCount }
    package var entryCount: Int { matches.entryCount }
    package var matchedCount: Int { matches.matchedCount }
    /// The number of values, once a step has answered `done`.
    package var valueCount: Int { values.count }

    private let matches: MatchScan
    private let path: FieldPath
    private let computed: ComputedFields
    private var buffer: OutputBytes?
    private let values: DistinctValues
    private let deadline: UInt64?
    private var memory: MemoryReservation

    init(_ store: DocumentStore, _ collection: Collection, _ spec: DistinctSpec, at snapshot: Snapshot?, _ context: WorkContext)
        throws(DocumentError)
    {
        self.context = context
        path = try FieldPath(request: spec.field, field: "field")
        if spec.shape.contains(.dropsTimes), FilterSubject(documents: spec.shape).holdsTime(at: spec.field) {
            throw StoredLayout.reservedName(spec.field.text, .badRequest)
        }
        var memory = MemoryReservation(context, for: "The filter")
        let filter = try CompiledFilter.compile(
            spec.filter, shape: spec.shape, text: collection, collation: spec.collation, reserving: &memory)
        let isTime: Bool = FilterSubject(times: .stored).holdsTime(at: spec.field)
        computed = isTime ? .zones : ComputedFields(path: path.text).intersection(filter.availableFields)
        values = DistinctValues(limit: spec.limit ?? .max, byteCountMax: spec.resultByteCountMax, spec.collation, context)
        deadline = spec.deadline
        var request = MatchRequest()
        request.hint = spec.hint
        (request.distinctPath, request.mayReplan) = (path, true)
        (request.fields, request.context) = ([Array(path.name(0))], context)
        (request.atLeast, request.snapshot, request.mayBlock) = (spec.atLeast, snapshot, spec.mayBlock)
        matches = try MatchScan(store, collection, filter, request)
        self.memory = memory
    }

    /// Scans on within the budget's time; never `full`.
    package func step(budget: StepBudget) throws(DocumentError) -> StepOutcome {
        var clock = StepClock(budget, deadline: deadline)
        _ = try clock.look(context)
        matches.reconsider()
        let outcome = try matches.each(&clock, context) { (view) throws(DocumentError) in
            try values.add(path, of: computed.added(to: view, in: &buffer))
            return nil
        }
        guard outcome == .done else { return outcome }
        matches.park()
        try values.finish()
        return .done
    }

    /// Releases the engine's memory between two steps.
    package func park() { matches.park() }

    /// Appends the values as a list.
    package func appendValues(to output: OutputBytes) throws(DocumentError) {
        output.writeArrayHeader(values.count)
        try values.append(to: output)
    }
}
