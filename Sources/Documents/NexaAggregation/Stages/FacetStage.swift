import NexaDocumentModel
import NexaWire

/// `$facet`: several pipelines over the same rows, each of which makes a list in the one row that comes out.
final class FacetStage: Stage {
    private struct Branch {
        let name: [UInt8]
        var chain: StageChain
        let rows: ListStage
        /// The branch needs no more rows.
        var isDone = false
    }

    private var branches: [Branch] = []
    /// The row that the branches from `position` on have yet to take.
    private let held: RowBuffer
    private var position = 0
    private var doneCount = 0
    /// The bytes of all lists.
    private var byteCount = 0
    private var isHolding = false
    private var isFinished = false
    private var isOver = false

    init(_ pipelines: [(name: [UInt8], stages: [Stage])], _ work: WorkClock) {
        held = RowBuffer(work.context)
        super.init(work)
        for (name, stages) in pipelines {
            let rows = ListStage(for: "$facet", work)
            branches.append(Branch(name: name, chain: StageChain(stages + [rows]), rows: rows))
        }
    }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        position = 0
        if try hand(row) { return doneCount == branches.count ? .stop : .more }
        try held.append(row)
        isHolding = true
        return .stop
    }

    /// Gives the row to the branches from `position` on; false: the step's time is up.
    private func hand(_ row: ValueBytes) throws(DocumentError) -> Bool {
        while position < branches.count {
            let branch = position
            position += 1
            if branches[branch].isDone { continue }
            let before = branches[branch].rows.byteCount
            let flow = try branches[branch].chain.first.take(row)
            try count(branch, since: before)
            if flow == .stop, try !run(branch, isInputOver: false) { return false }
            if position < branches.count, try work.isTimeUp(after: row.count) { return false }
        }
        return true
    }

    /// Fails as soon as the lists together are too large for the row.
    private func count(_ branch: Int, since before: Int) throws(DocumentError) {
        byteCount += branches[branch].rows.byteCount - before
        guard byteCount <= OutputStage.rowByteCountMax else { throw OutputStage.rowTooLarge }
    }

    /// Runs a branch as far as it gets with the rows it has; false: the step's time is up.
    private func run(_ branch: Int, isInputOver: Bool) throws(DocumentError) -> Bool {
        if branches[branch].isDone { return true }
        let before = branches[branch].rows.byteCount
        let state = try branches[branch].chain.run(isInputOver: isInputOver)
        try count(branch, since: before)
        switch state {
        case .open, .full: return true
        case .paused: return false
        case .done:
            branches[branch].isDone = true
            doneCount += 1
            return true
        }
    }

    override var isSatisfied: Bool { !isFinished && doneCount == branches.count }

    override func finish() {
        isFinished = true
        isHolding = false
        position = 0
    }

    override func restart() {
        (position, doneCount, byteCount, isHolding, isFinished, isOver) = (0, 0, 0, false, false, false)
        held.release()
        for index in branches.indices {
            branches[index].chain.restart()
            branches[index].isDone = false
        }
    }

    override func park() { for branch in branches { branch.chain.park() } }

    override var isPending: Bool { isHolding || (isFinished && !isOver) }

    override func resume() throws(DocumentError) -> Flow {
        if isHolding {
            // The branch that ran out of time is the one in front of `position`.
            guard try run(position - 1, isInputOver: false), try hand(held.bytes) else { return .pause }
            isHolding = false
            held.release()
            return .more
        }
        while position < branches.count {
            if try !run(position, isInputOver: true) { return .pause }
            position += 1
        }
        isOver = true
        let row = RowBuffer(work.context, for: "$facet")
        try row.reserve(branches.reduce(byteCount) { $0 + $1.name.count + 10 })
        row.output.writeMapHeader(branches.count)
        for branch in branches {
            branch.name.withUnsafeBytes { row.output.writeString(bytes: $0) }
            row.output.append(branch.rows.array)
            branch.rows.removeAll()
            guard row.byteCount <= OutputStage.rowByteCountMax else { throw OutputStage.rowTooLarge }
        }
        return try withExtendedLifetime(row) { () throws(DocumentError) in try next.take(row.bytes) }
    }
}

/// Collects rows, to write them as a list into another row.
final class ListStage: Stage {
    private static let headerByteCountMax: Int = 5

    /// Room for the array's header, then the rows.
    private let rows: RowBuffer
    private(set) var count = 0
    /// From this size on it asks for a `stop`.
    var chunkByteCount = Int.max
    var byteCountMax = OutputStage.rowByteCountMax

    init(for subject: StaticString, _ work: WorkClock) {
        rows = RowBuffer(work.context, for: subject)
        super.init(work)
        removeAll()
    }

    var byteCount: Int { rows.byteCount - Self.headerByteCountMax }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        guard byteCount + row.count <= byteCountMax else { throw OutputStage.rowTooLarge }
        try rows.append(row)
        count += 1
        return byteCount < chunkByteCount ? .more : .stop
    }

    /// The rows as an array, valid until they change.
    var array: ValueBytes {
        let array = ValueBytes(rebasing: rows.bytes.dropFirst(count < 16 ? 4 : count < 1 << 16 ? 2 : 0))
        _ = ContainerHeader.write(0x90, count, to: UnsafeMutableRawPointer(mutating: array.baseAddress!))
        return array
    }

    override func restart() { removeAll() }

    func removeAll() {
        rows.release()
        rows.output.append(count: Self.headerByteCountMax) { _ in }
        count = 0
    }
}
