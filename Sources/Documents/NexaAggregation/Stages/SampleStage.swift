import NexaDocumentModel
import NexaWire

/// `$sample`: `size` random rows, where each row is equally likely to be chosen (reservoir sampling).
final class SampleStage: Stage {
    /// The array's header and the allocator's.
    private static let rowOverheadByteCount: Int = 56

    let size: Int
    private var rows: ReservedList<[UInt8]>
    private var memory: MemoryReservation
    private var byteCount = 0
    private var seenCount = 0
    private var isFinished = false

    init(size: Int, _ work: WorkClock) {
        self.size = size
        rows = ReservedList(work.context, for: "$sample")
        memory = MemoryReservation(work.context, for: "$sample")
        super.init(work)
    }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        seenCount += 1
        let place = rows.count < size ? rows.count : Int.random(in: 0..<seenCount)
        guard place < size else { return .more }
        byteCount += row.count + Self.rowOverheadByteCount
        try memory.grow(to: byteCount)
        if place == rows.count {
            try rows.append(Array(row))
        } else {
            byteCount -= rows.elements[place].count + Self.rowOverheadByteCount
            rows.elements[place] = Array(row)
        }
        return .more
    }

    override func finish() { isFinished = true }

    override func restart() {
        (byteCount, seenCount, isFinished) = (0, 0, false)
        rows.removeAll()
        memory.shrink()
    }

    override var isPending: Bool { isFinished && rows.count > 0 }

    override func resume() throws(DocumentError) -> Flow {
        while rows.count > 0 {
            // One step of a Fisher-Yates shuffle.
            let last = rows.count - 1
            rows.elements.swapAt(Int.random(in: 0...last), last)
            let row = rows.elements.removeLast()
            let flow = try row.span.withUnsafeBytes { row throws(DocumentError) in try next.take(row) }
            byteCount -= row.count + Self.rowOverheadByteCount
            memory.shrink(to: byteCount)
            if flow == .stop { return .stop }
            if try work.isTimeUp(after: row.count) { return .pause }
        }
        return .more
    }
}
