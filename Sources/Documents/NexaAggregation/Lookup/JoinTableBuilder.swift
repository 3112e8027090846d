import NexaDocumentModel
import NexaQuery
import NexaWire

/// Fills a `JoinTable` with the rows of a scan, and holds its memory. It is the last stage of that
/// scan. The memory is optional: if it is refused, the join goes on without the table.
final class JoinTableBuilder: Stage {
    /// Nil once it has not fitted.
    private(set) var table: JoinTable?
    private let scan: InnerScan
    private let field: FieldPath
    private let byteCountMax: Int
    private var selection: FieldSelection?
    private var memory: MemoryReservation

    /// `fields`: those of the rows that the pipeline reads; nil: all.
    init(_ scan: InnerScan, on field: FieldPath, fields: [[UInt8]]?, byteCountMax: Int, _ work: WorkClock) {
        (self.scan, self.field, table) = (scan, field, JoinTable(work.collation))
        selection = FieldSelection(fields)
        // The other stages need memory too, and there may be several joins.
        self.byteCountMax = min(byteCountMax, JoinTable.byteCountMax, work.context.accountant.policy.requestByteCountMax / 4)
        memory = MemoryReservation(work.context, for: "$lookup")
        super.init(work)
    }

    /// Call it until it returns true; false: the step's time is up.
    func build() throws(DocumentError) -> Bool {
        if try scan.feed(to: self) == .pause { return false }
        scan.restart()
        return true
    }

    override func park() { scan.park() }

    override func take(_ document: ValueBytes) throws(DocumentError) -> Flow {
        let row = selection?.apply(to: document) ?? document
        guard let table, hasRoom(for: row, in: table) else { return .stop }
        let place = table.add(row: row)
        try field.eachJoinValue(in: document) { key throws(DocumentError) in
            try work.note(key.count)
            // No probe has an array as its key.
            if key.isArray { return true }
            guard hasRoom(for: key, in: table) else { return false }
            table.add(key: key, of: place)
            return true
        }
        return self.table == nil ? .stop : .more
    }

    private func hasRoom(for bytes: ValueBytes, in table: JoinTable) -> Bool {
        let byteCount = table.byteCount(adding: bytes.count)
        if byteCount <= byteCountMax, byteCount <= memory.byteCount || memory.tryGrow(to: byteCount + byteCount / 8) {
            return true
        }
        self.table = nil
        return false
    }
}
