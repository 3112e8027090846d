import NexaDocumentModel
import NexaQuery
import NexaStorage
import NexaWire

/// `$sort`. It is stable, and after a scan and its filters it orders ties by key, whatever the
/// access path.
final class SortStage: Stage {
    let sort: SortSpec
    private let capacity: Int
    private let byteCountMax: Int
    /// Nil before the first row, and once all rows have been passed on.
    private var sorter: ExternalSort?
    private var isInputOver: Bool = false
    /// The number of rows so far. Each row gets it as its key, which makes the sort stable.
    private var rowCount: UInt64 = 0
    /// An index delivers the rows in this order already: they are passed on as they come.
    var isPassing = false
    /// The rows are documents that may not come in key order.
    var breaksTiesByKey = false
    /// The rows are documents whose times have not got their zone yet.
    var addsZones = false
    private let zoned: RowBuffer
    private var projection: (shape: RowShape, program: ExpressionProgram, row: RowBuffer)?

    /// `capacity`: the most rows that are needed.
    init(_ sort: SortSpec, capacity: Int, byteCountMax: Int, _ engine: Engine, _ work: WorkClock) {
        self.sort = sort
        self.capacity = capacity
        self.byteCountMax = byteCountMax
        zoned = RowBuffer(work.context)
        super.init(work)
    }

    /// Drops all other top-level fields of the rows that it has to sort.
    func keep(_ fields: [[UInt8]], _ program: ExpressionProgram) {
        let shape = RowShape(isIncluding: true)
        for field in fields { _ = shape.insert([field[...]], .keep) }
        projection = (shape, program, RowBuffer(work.context))
    }

    /// Its rows are the documents of `scan`. To be called again when its plan is replaced.
    func follow(_ scan: MatchScan) {
        isPassing = scan.isOrdered
        switch scan.plan.access {
        case .collection, .range: break
        default: breaksTiesByKey = true
        }
    }

    override var isStateless: Bool { isPassing }

    private func makeSorter() -> ExternalSort { ExternalSort(sort, capacity: capacity, byteCountMax: byteCountMax, work.context) }

    /// How many sorted rows are needed; nil: all.
    var neededCount: Int? { capacity == .max ? nil : capacity }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        if isPassing { return try passZoned(row) }
        if sorter == nil { sorter = makeSorter() }
        let sorter = sorter!
        var kept = row
        if let projection {
            try projection.shape.apply(to: row, projection.program, into: projection.row)
            kept = projection.row.bytes
        }
        defer { projection?.row.release() }
        func offer(_ key: UnsafeRawBufferPointer?) throws(DocumentError) {
            try sorter.offer(DocumentView(key: key ?? .none, bytes: kept, flags: [], lsn: 0))
        }
        rowCount += 1
        if breaksTiesByKey {
            try DocumentKey.withKey(of: findValue("_id", in: row) ?? .none, offer)
        } else {
            try withUnsafeBytes(of: rowCount.bigEndian, offer)
        }
        return sorter.isPending ? .stop : .more
    }

    @inline(__always)
    private func passZoned(_ row: ValueBytes) throws(DocumentError) -> Flow {
        guard addsZones else { return try pass(row) }
        defer { zoned.release() }
        try zoned.reserve(row.count + 2)
        zoned.output.appendZoned(row)
        return try pass(zoned.bytes)
    }

    /// Leaves out the rows that the sort would not keep.
    private final class Encoder: EncodingStage {
        private let sorter: ExternalSort

        init(_ sorter: ExternalSort, _ work: WorkClock) {
            self.sorter = sorter
            super.init(work)
        }

        override func begin(_ morsel: Morsel) {
            super.begin(morsel)
            sorter.cutoff = morsel.cutoff
        }

        override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
            // The cutoff is an earlier row, so it wins a tie.
            let isAdmitted: Bool = withUnsafeBytes(of: UInt64.max) {
                sorter.admits(DocumentView(key: $0, bytes: row, flags: [], lsn: 0))
            }
            return isAdmitted ? try super.take(row) : .more
        }
    }

    override var needsFewBytes: Bool { sorter?.cutoff != nil }

    override func makeEncoder() -> EncodingStage { Encoder(makeSorter(), work) }

    var threshold: SortThreshold? { sorter?.threshold }

    func copyCutoff() -> SortBound? { sorter?.copyCutoff() }

    override func finish() throws(DocumentError) {
        isInputOver = true
        sorter?.finish()
    }

    override func restart() {
        (sorter, isInputOver, isPassing, breaksTiesByKey) = (nil, false, false, false)
    }

    override var isPending: Bool { sorter.map { isInputOver || $0.isPending } ?? false }

    override func resume() throws(DocumentError) -> Flow {
        guard let sorter else { return .more }
        guard try sorter.resume(work.isTimeUp) else { return .pause }
        guard isInputOver else { return .more }
        while let row = sorter.current?.document.bytes {
            let flow = try passZoned(row)
            try sorter.advance()
            if flow == .stop { return .stop }
            if try work.isTimeUp(after: row.count) { return .pause }
        }
        self.sorter = nil
        return .more
    }
}
