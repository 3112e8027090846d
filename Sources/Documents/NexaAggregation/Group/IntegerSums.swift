import NexaDocumentModel
import NexaWire

/// The `$sum` and `$avg` accumulators of a `$group` whose arguments `IntegerColumns` evaluates.
///
/// A state keeps the exact sum of its integers apart from other numbers. So it does not matter that
/// these rows are added later than those that the general evaluator takes. Call `flush` before the
/// table's groups are read or removed.
final class IntegerSums {
    private struct Sum: BitwiseCopyable {
        let accumulator: Int
        let expression: Int
    }

    private let columns: IntegerColumns
    private let table: GroupTable
    private let stage: Int
    private var sums = FlatList<Sum>()
    /// Of the rows in `columns`.
    private let groups: UnsafeMutablePointer<GroupTable.Group> = .allocate(capacity: IntegerColumns.rowCountMax)
    /// Rises with each row of integers and falls with each other one. At 0 the attempts end.
    private var credit = IntegerSums.creditMax
    /// The accumulators that it leaves to the caller.
    private(set) var others: [Int] = []

    private static var creditMax: Int { 1024 }

    /// Nil if no such accumulator has arithmetic.
    convenience init?(_ table: GroupTable, _ program: ExpressionProgram, stage: Int) {
        guard table.accumulators.contains(where: { Self.isCandidate($0, program) }) else { return nil }
        self.init(compiling: table, program, stage: stage)
        if sums.count == 0 { return nil }
    }

    private static func isCandidate(_ accumulator: Accumulator, _ program: ExpressionProgram) -> Bool {
        (accumulator.operation == .sum || accumulator.operation == .avg)
            && IntegerColumns.isArithmetic(program.nodes[Int(accumulator.argument)].op)
    }

    private init(compiling table: GroupTable, _ program: ExpressionProgram, stage: Int) {
        (columns, self.table, self.stage) = (IntegerColumns(program), table, stage)
        for (index, accumulator) in table.accumulators.enumerated() {
            if Self.isCandidate(accumulator, program), let expression = columns.compile(accumulator.argument) {
                sums.append(Sum(accumulator: index, expression: expression))
            } else {
                others.append(index)
            }
        }
    }

    deinit { groups.deallocate() }

    /// No bytes: the general evaluator has to take the row.
    @inline(__always)
    func inputs(of row: ValueBytes) throws(DocumentError) -> UnsafeRawBufferPointer {
        guard credit > 0 else { return .none }
        let inputs = try columns.inputs(of: row)
        credit = inputs.isEmpty ? credit - 1 : min(credit + 1, Self.creditMax)
        return inputs
    }

    @inline(__always)
    func take(_ inputs: UnsafeRawBufferPointer, of group: GroupTable.Group) throws(DocumentError) {
        groups[columns.rowCount] = group
        columns.append(inputs)
        if columns.rowCount == IntegerColumns.rowCountMax { try flush() }
    }

    @inline(never)
    func flush() throws(DocumentError) {
        let (groups, count) = (groups, columns.rowCount)
        guard count > 0 else { return }
        defer { columns.removeAll() }
        let isOneGroup = (1..<count).allSatisfy { groups[$0] == groups[0] }
        for place in 0..<sums.count {
            let sum = sums[place]
            let values = try columns.evaluate(sum.expression, stage: stage)
            try table.work.note(8 * count)
            if isOneGroup {
                // In registers, the additions do not wait for each other's stores.
                var state = table.state(groups[0], sum.accumulator).pointee
                for value in values { state.add(value) }
                table.state(groups[0], sum.accumulator).pointee = state
            } else {
                for row in 0..<count { table.state(groups[row], sum.accumulator).pointee.add(values[row]) }
            }
        }
    }

    func removeAll() { columns.removeAll() }
}
