import NexaStorage
import NexaWire

/// `$group`: takes all rows first, then hands on a row for each group, in the order in which the groups appeared.
///
/// Groups that need more than `byteCountMax` are written to a temporary file, as a run sorted by hash and key. The runs are
/// merged at the end: then the groups come in no particular order.
final class GroupStage: Stage {
    private enum Phase {
        case collecting
        /// The groups from `position` on go to the file.
        case writing(ContiguousArray<Int32>, position: Int, isLast: Bool)
        /// The rows of the table's groups from `position` on are handed on; then come those of the runs.
        case handingOn(position: Int)
        case over
    }

    private let program: ExpressionProgram
    private let number: Int
    private let key: Int32
    private let table: GroupTable
    private var arguments = FlatList<Int32>()
    private let byteCountMax: Int
    private let engine: Engine
    private let made = OutputBytes()
    private var phase = Phase.collecting
    private var file: SpillFile?
    private var merge: RunMerge?

    init(
        key: Int32, _ accumulators: [Accumulator], byteCountMax: Int, _ engine: Engine, _ program: ExpressionProgram,
        stage number: Int,
        _ work: WorkClock
    ) {
        self.key = key
        self.program = program
        self.number = number
        self.byteCountMax = byteCountMax
        self.engine = engine
        table = GroupTable(accumulators, hash: ValueHash())
        super.init(work)
        for accumulator in accumulators { arguments.append(accumulator.argument) }
    }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        program.begin(stage: number)
        let value = try program.evaluate(key, row)
        let group = table.group(value.count > 0 ? value : program.single.null)
        for index in 0..<arguments.count where table.needsValue(index, of: group) {
            table.take(try program.evaluate(arguments[index], row), index, of: group)
        }
        guard table.byteCount > byteCountMax else { return .more }
        try startWriting(isLast: false)
        return .stop
    }

    private func startWriting(isLast: Bool) throws(DocumentError) {
        if file == nil { file = try SpillFile(work.context) }
        phase = .writing(table.sortedGroups(), position: 0, isLast: isLast)
    }

    override func finish() throws(DocumentError) {
        if file != nil { try startWriting(isLast: true) } else { phase = .handingOn(position: 0) }
    }

    override var isPending: Bool {
        switch phase {
        case .collecting, .over: false
        case .writing, .handingOn: true
        }
    }

    override func resume() throws(DocumentError) -> Flow {
        switch phase {
        case .collecting, .over: return .more
        case .writing(let groups, var position, let isLast):
            while position < groups.count {
                made.removeAll()
                try table.appendRecord(Int(groups[position]), to: made)
                try file!.append(made.bytes)
                position += 1
                if try work.isTimeUp(after: made.byteCount) {
                    phase = .writing(groups, position: position, isLast: isLast)
                    return .pause
                }
            }
            try file!.endRun()
            table.removeAll()
            phase = .collecting
            guard isLast else { return .more }
            merge = try RunMerge(file!.makeReaders(byteCount: byteCountMax), order: GroupTable.order)
            phase = .handingOn(position: 0)
            return .more
        case .handingOn(let position): return try handOn(from: position)
        }
    }

    private func handOn(from start: Int) throws(DocumentError) -> Flow {
        var position = start
        while true {
            while position < table.count {
                made.removeAll()
                try table.appendRow(position, stage: number, to: made)
                position += 1
                phase = .handingOn(position: position)
                if try next.take(made.bytes) == .stop { return .stop }
                if try work.isTimeUp(after: made.byteCount) { return .pause }
            }
            guard merge?.record != nil else { break }
            try fill()
            position = 0
            phase = .handingOn(position: 0)
        }
        phase = .over
        merge = nil
        file = nil
        return .more
    }

    /// Puts the next groups of the runs into the table: whole ones, and a few thousand at most.
    private func fill() throws(DocumentError) {
        table.removeAll()
        while let record = merge!.record {
            // The table gets at least one whole group, however large it is.
            if table.count > 0, !table.isOfLastGroup(record), table.count >= 4096 || table.byteCount > byteCountMax / 2 { return }
            table.absorb(record)
            guard table.byteCount <= 2 * byteCountMax else {
                throw DocumentError(
                    .resultTooLarge, "A group of stage \(number) needs more than \(byteCountMax >> 20) MiB",
                    details: [.init("limit", .int(Int64(byteCountMax)))])
            }
            try merge!.next()
        }
    }
}
