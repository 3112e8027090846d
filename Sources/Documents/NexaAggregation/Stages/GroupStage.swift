import NexaDocumentModel
import NexaQuery
import NexaWire

/// `$group`: takes all rows first, then hands on a row for each group, in the order in which the groups appeared.
///
/// Whenever the table is full, its partial groups are spilled. At the end they are combined one group at a time, and that group's
/// memory is required.
///
/// A row that is not accumulated at once becomes a record of fields, as `Morsel.appendField` writes
/// them. It has `inputs` only with `IntegerSums`, and unless they are empty it lacks their arguments.
///
///     record = [key][inputs][argument] ...
final class GroupStage: Stage {
    private enum Phase {
        case collecting
        /// The input is over, but rows may be left in the batch.
        case draining
        /// The groups from `position` on are spilled.
        case spilling(isLast: Bool)
        case sorting
        /// The rows of the groups from `position` on are handed on, then those of spilled groups.
        case handingOn
        case over
    }

    private struct Argument: BitwiseCopyable {
        let accumulator: Int
        let node: Int32
    }

    /// Held by `$first` in place of a value that could not be computed. MessagePack does not use this byte.
    private static let failureMark: UInt8 = 0xC1
    /// Fewer groups stay in the processor's cache.
    private static let batchedGroupCountMin: Int = 2048

    private let program: ExpressionProgram
    private let number: Int
    private let key: Int32
    private let isKeyConstant: Bool
    private let table: GroupTable
    private let sums: IntegerSums?
    /// Those of all accumulators, and then again those that `sums` leaves out.
    private var arguments = FlatList<Argument>()
    private let byteCountMax: Int
    private let made: RowBuffer
    private var phase = Phase.collecting
    private var position: GroupTable.Group?
    private var spilled: SpilledGroups?
    /// While merging: the record that is absorbed next, and the ordinal of its group.
    private var upcoming: (key: UInt64, record: UnsafeRawBufferPointer)?
    /// By accumulator, the error that `failureMark` stands for.
    private var failures: [Int: DocumentError] = [:]
    /// Empty unless `isBatched`, and during a spill.
    private var batch = GroupBatch()
    /// False with `$first`, whose argument must not be evaluated for later rows, and after a large row.
    private var mayBatch: Bool

    init(
        key: Int32, _ accumulators: [Accumulator], byteCountMax: Int, _ program: ExpressionProgram, stage number: Int,
        isVectorized: Bool = false, _ work: WorkClock
    ) {
        self.key = key
        isKeyConstant = program.nodes[Int(key)].op == .constant
        self.program = program
        self.number = number
        self.byteCountMax = byteCountMax
        table = GroupTable(accumulators, for: "A group", spillByteCount: byteCountMax, work)
        made = RowBuffer(work.context, for: "A group")
        mayBatch = !accumulators.contains { $0.operation == .first }
        sums = isVectorized ? IntegerSums(table, program, stage: number) : nil
        super.init(work)
        func add(_ index: Int) { arguments.append(Argument(accumulator: index, node: accumulators[index].argument)) }
        accumulators.indices.forEach(add)
        sums?.others.forEach(add)
    }

    /// The places of the `arguments` that a row with these inputs needs.
    @inline(__always)
    private func places(beside inputs: UnsafeRawBufferPointer) -> Range<Int> {
        inputs.isEmpty ? 0..<table.columns.count : table.columns.count..<arguments.count
    }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        program.begin(stage: number)
        let value = try program.evaluateInline(key, row)
        let inputs = try sums?.inputs(of: row) ?? .none
        if isBatched {
            var fits: Bool = batch.append(field: value) && (sums == nil || batch.append(field: inputs))
            for place in places(beside: inputs) where fits {
                fits = batch.append(field: try program.evaluateInline(arguments[place].node, row))
            }
            if fits { return try endBatchedRow(key: value) }
            try endBatching()
        }
        let group = try self.group(of: value)
        if !inputs.isEmpty { try sums?.take(inputs, of: group) }
        for place in places(beside: inputs) where table.needsValue(arguments[place].accumulator, of: group) {
            try table.take(try evaluate(arguments[place], row), arguments[place].accumulator, of: group)
        }
        return endRow()
    }

    private final class Encoder: EncodingStage {
        private let stage: GroupStage

        init(_ stage: GroupStage) {
            self.stage = stage
            super.init(stage.work)
        }

        override func encode(_ row: ValueBytes, to morsel: Morsel) throws(DocumentError) { try stage.encode(row, to: morsel) }
    }

    private func encode(_ row: ValueBytes, to morsel: Morsel) throws(DocumentError) {
        program.begin(stage: number)
        try morsel.appendField(try program.evaluateInline(key, row))
        let inputs = try sums?.inputs(of: row) ?? .none
        if sums != nil { try morsel.appendField(inputs) }
        for place in places(beside: inputs) { try morsel.appendField(try program.evaluateInline(arguments[place].node, row)) }
    }

    override var needsFewBytes: Bool { true }

    /// Except for the rounding of sums, which also depends on where a spill divides them.
    override var ignoresOrder: Bool {
        isKeyConstant && table.accumulators.allSatisfy { [.sum, .avg, .count].contains($0.operation) }
    }

    override func makeEncoder() -> EncodingStage { Encoder(self) }

    override func replay(_ record: UnsafeRawBufferPointer) throws(DocumentError) -> Flow {
        var fields: UnsafeRawBufferPointer = record
        let value: ValueBytes = fields.takeField()
        if isBatched {
            if batch.append(row: record) { return try endBatchedRow(key: value) }
            try endBatching()
        }
        try accumulate(fields, in: group(of: value))
        return endRow()
    }

    @inline(__always)
    private func group(of key: ValueBytes) throws(DocumentError) -> GroupTable.Group {
        if isKeyConstant, let only = table.first { return only }
        return try table.group(groupKey(key))
    }

    /// A missing key counts as null.
    @inline(__always)
    private func groupKey(_ value: ValueBytes) -> ValueBytes { value.count > 0 ? value : program.single.null }

    @inline(__always)
    private func accumulate(_ values: UnsafeRawBufferPointer, in group: GroupTable.Group) throws(DocumentError) {
        var fields: UnsafeRawBufferPointer = values
        let inputs = sums == nil ? .none : fields.takeField()
        if !inputs.isEmpty { try sums?.take(inputs, of: group) }
        for place in places(beside: inputs) { try table.take(fields.takeField(), arguments[place].accumulator, of: group) }
    }

    private var isBatched: Bool { mayBatch && table.count >= Self.batchedGroupCountMin }

    @inline(__always)
    private func endBatchedRow(key: ValueBytes) throws(DocumentError) -> Flow {
        batch.endRow(hash: table.hash(groupKey(key)))
        guard batch.count == GroupBatch.countMax else { return .more }
        try drain()
        return endRow()
    }

    private func endBatching() throws(DocumentError) {
        mayBatch = false
        try drain()
    }

    /// Takes the rows of the batch in their order.
    private func drain() throws(DocumentError) {
        defer { batch.removeAll() }
        // A prefetch that misses the TLB stalls; in one loop, the page walks overlap.
        for place in 0..<batch.count { table.prefetchSlot(batch.hash(at: place)) }
        for place in 0..<batch.count {
            var fields: UnsafeRawBufferPointer = batch[place]
            table.prefetchGroup(batch.hash(at: place), keyByteCount: fields.takeField().count)
        }
        for place in 0..<batch.count {
            var fields: UnsafeRawBufferPointer = batch[place]
            let value: ValueBytes = fields.takeField()
            try accumulate(fields, in: table.group(groupKey(value), batch.hash(at: place)))
        }
    }

    @inline(__always)
    private func endRow() -> Flow {
        guard table.memory.isFull else { return .more }
        if spilled == nil { spilled = SpilledGroups(byteCountMax: byteCountMax, isOrdered: !next.ignoresOrder, work) }
        (phase, position) = (.spilling(isLast: false), table.first)
        return .stop
    }

    /// After a spill it is not known whether a row is the first of its group, so an error of `$first` is deferred to the merge.
    @inline(__always)
    private func evaluate(_ argument: Argument, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        do throws(DocumentError) { return try program.evaluateInline(argument.node, row) } catch {
            let index = argument.accumulator
            guard spilled != nil, error.code == .badRequest, table.accumulators[index].operation == .first else { throw error }
            if failures[index] == nil { failures[index] = error }
            return program.single[Self.failureMark]
        }
    }

    override func finish() { phase = .draining }

    override func restart() {
        (phase, position, upcoming, spilled, failures) = (.collecting, nil, nil, nil, [:])
        batch.removeAll()
        sums?.removeAll()
        table.removeAll()
        table.memory.spillByteCount = byteCountMax
    }

    override var isPending: Bool {
        switch phase {
        case .collecting, .over: false
        case .draining, .spilling, .sorting, .handingOn: true
        }
    }

    override func resume() throws(DocumentError) -> Flow {
        switch phase {
        case .collecting, .over: return .more
        case .draining:
            try drain()
            try sums?.flush()
            (phase, position) = (spilled == nil ? .handingOn : .spilling(isLast: true), table.first)
            table.memory.spillByteCount = nil
            return .more
        case .spilling(let isLast):
            try sums?.flush()
            while let group = position {
                made.removeAll()
                try table.appendRecord(group, to: made)
                try spilled!.add(made, hash: group.pointee.tag)
                position = group.pointee.next
                if try work.isTimeUp(after: made.byteCount) { return .pause }
            }
            made.release()
            table.removeAll()
            phase = isLast ? .sorting : .collecting
            return .more
        case .sorting:
            guard try spilled!.finish() else { return .pause }
            upcoming = try spilled!.byOrdinal.next()
            phase = .handingOn
            return .more
        case .handingOn: return try handOnGroups()
        }
    }

    private func handOnGroups() throws(DocumentError) -> Flow {
        let top = failures.isEmpty ? TopGroups(table, before: next) : nil
        while true {
            while let start = position {
                let (group, skippedCount) = top?.skip(from: start) ?? (start, 0)
                try work.note(128 * skippedCount)
                if !failures.isEmpty { try throwDeferredFailure(of: group) }
                made.removeAll()
                try table.appendRow(group, stage: number, to: made)
                position = group.pointee.next
                if position == nil { table.removeAll() }
                let flow = try handOn()
                if flow != .more { return flow }
            }
            guard let (ordinal, record) = upcoming else { return end() }
            try table.absorb(record)
            upcoming = try spilled!.byOrdinal.next()
            if upcoming?.key != ordinal {
                position = table.first
            } else if try work.isTimeUp(after: record.count) {
                return .pause
            }
        }
    }

    private func throwDeferredFailure(of group: GroupTable.Group) throws(DocumentError) {
        for (index, error) in failures where table.held(table.state(group, index).pointee).first == Self.failureMark {
            throw error
        }
    }

    private func handOn() throws(DocumentError) -> Flow {
        let byteCount = made.byteCount
        let flow = try pass(made.bytes)
        made.release()
        return try work.isTimeUp(after: byteCount) && flow != .stop ? .pause : flow
    }

    private func end() -> Flow {
        phase = .over
        spilled = nil
        made.free()
        return .more
    }
}
