import NexaDocumentModel
import NexaQuery
import NexaStorage
import NexaWire

/// `$sort`. If a `$limit` follows directly, only as many rows are kept as it needs.
final class SortStage: Stage {
    let sort: SortSpec
    private let capacity: Int
    private let byteCountMax: Int
    /// Nil once all rows have been passed on.
    private var sorter: ExternalSort?
    private var isInputOver: Bool = false
    /// The number of rows so far. Each row gets it as its key, which makes the sort stable.
    private var rowCount: UInt64 = 0
    /// An index delivers the rows in this order already: they are passed on as they come.
    var isPassing = false

    /// `capacity`: the most rows that are needed.
    init(_ sort: SortSpec, capacity: Int, byteCountMax: Int, _ engine: Engine, _ work: WorkClock) {
        self.sort = sort
        self.capacity = capacity
        self.byteCountMax = byteCountMax
        sorter = ExternalSort(sort, capacity: capacity, byteCountMax: byteCountMax, work.context)
        super.init(work)
    }

    /// How many sorted rows are needed; nil: all.
    var neededCount: Int? { capacity == .max ? nil : capacity }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        if isPassing { return try next.take(row) }
        let sorter = sorter!
        rowCount += 1
        try withUnsafeBytes(of: rowCount.bigEndian) { key throws(DocumentError) in
            try sorter.offer(DocumentView(key: key, bytes: row, flags: [], lsn: 0))
        }
        return sorter.isPending ? .stop : .more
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

    override func makeEncoder() -> EncodingStage { Encoder(sorter!, work) }

    func copyCutoff() -> SortBound? { sorter?.copyCutoff() }

    override func finish() throws(DocumentError) {
        isInputOver = true
        sorter?.finish()
    }

    override func restart() {
        (sorter, isInputOver, isPassing) = (nil, false, false)
        sorter = ExternalSort(sort, capacity: capacity, byteCountMax: byteCountMax, work.context)
    }

    override var isPending: Bool { sorter.map { isInputOver || $0.isPending } ?? false }

    override func resume() throws(DocumentError) -> Flow {
        guard let sorter else { return .more }
        guard try sorter.resume(work.isTimeUp) else { return .pause }
        guard isInputOver else { return .more }
        while let row = sorter.current?.document.bytes {
            let flow = try next.take(row)
            try sorter.advance()
            if flow == .stop { return .stop }
            if try work.isTimeUp(after: row.count) { return .pause }
        }
        self.sorter = nil
        return .more
    }
}
