import NexaWire

/// Evaluates `$add`, `$subtract` and `$multiply` for a batch of rows at a time, on arrays of integers
/// (vectorized execution as in MonetDB/X100; Boncz et al., CIDR 2005).
///
///     row ─ inputs(of:) ─► one integer for each path ─ append ─► columns ─ evaluate ─► column
///
/// A path is read once for a row, however many expressions name it. A row with any other value than
/// a signed 64-bit integer at one of them is left to `ExpressionProgram`. The results and the errors
/// are the same as there, but an overflow is found only when its batch is evaluated.
///
/// Confined to one thread at a time.
package final class IntegerColumns {
    /// An instruction of a stack machine whose values are columns.
    private enum Step: BitwiseCopyable {
        case input(Int)
        case constant(Int64)
        case apply(ExpressionOperator)
        case end
    }

    package static var rowCountMax: Int { 64 }
    private static var inputCountMax: Int { 16 }
    private static var depthMax: Int { 8 }

    private let program: ExpressionProgram
    private var steps = FlatList<Step>()
    /// A node for each distinct path.
    private var paths = FlatList<Int32>()
    /// The inputs of one row, the columns of the stack, and those of the paths.
    private var memory: UnsafeMutablePointer<Int64>?
    package private(set) var rowCount = 0

    package init(_ program: ExpressionProgram) { self.program = program }

    deinit { memory?.deallocate() }

    // MARK: Compiling

    /// Whether the expression's outermost operator is one of those above.
    package static func isArithmetic(_ op: ExpressionOperator) -> Bool { op == .add || op == .subtract || op == .multiply }

    /// Returns the number for `evaluate`; nil if the expression has other operators, or is too large.
    package func compile(_ expression: Int32) -> Int? {
        precondition(memory == nil, "the columns are sized for the paths so far")
        let (stepCount, pathCount) = (steps.count, paths.count)
        guard compile(expression, nesting: 0) else {
            steps.truncate(to: stepCount)
            paths.truncate(to: pathCount)
            return nil
        }
        steps.append(.end)
        return stepCount
    }

    private func compile(_ index: Int32, nesting: Int) -> Bool {
        guard index >= 0, nesting < Self.depthMax else { return false }
        let node = program.nodes[Int(index)]
        if node.op == .constant {
            guard let number = Self.integer(program.pool.bytes(at: Int(node.first), count: Int(node.count))) else { return false }
            steps.append(.constant(number))
            return true
        }
        if node.op == .path {
            let input = (0..<paths.count).first { program.isSamePath(paths[$0], index) } ?? paths.count
            if input == paths.count { paths.append(index) }
            steps.append(.input(input))
            return input < Self.inputCountMax
        }
        guard Self.isArithmetic(node.op), node.operandCount > 0 else { return false }
        for place in 0..<Int(node.operandCount) {
            guard compile(program.operands[Int(node.firstOperand) + place], nesting: nesting + 1) else { return false }
            if place > 0 { steps.append(.apply(node.op)) }
        }
        return true
    }

    // MARK: Collecting

    @inline(__always)
    private static func integer(_ value: ValueBytes) -> Int64? {
        if let number = value.smallInteger { return Int64(number) }
        guard case .integer(let number)? = UpdateNumber(value) else { return nil }
        return Int64(exactly: number)
    }

    @inline(__always)
    private func column(_ number: Int) -> UnsafeMutablePointer<Int64> {
        if memory == nil { memory = .allocate(capacity: Self.inputCountMax + (Self.depthMax + paths.count) * Self.rowCountMax) }
        return memory.unsafelyUnwrapped + Self.inputCountMax + number &* Self.rowCountMax
    }

    /// The integers at the paths, valid until the next call; no bytes if a value is none.
    package func inputs(of row: ValueBytes) throws(DocumentError) -> UnsafeRawBufferPointer {
        let inputs = column(0) - Self.inputCountMax
        for place in 0..<paths.count {
            guard let number = Self.integer(try program.evaluateInline(paths[place], row)) else { return .none }
            inputs[place] = number
        }
        return UnsafeRawBufferPointer(start: inputs, count: 8 * paths.count)
    }

    /// Adds a row, given as a result of `inputs(of:)`.
    @inline(__always)
    package func append(_ inputs: UnsafeRawBufferPointer) {
        precondition(rowCount < Self.rowCountMax)
        for place in 0..<paths.count {
            column(Self.depthMax + place)[rowCount] = inputs.loadUnaligned(fromByteOffset: 8 * place, as: Int64.self)
        }
        rowCount += 1
    }

    package func removeAll() { rowCount = 0 }

    // MARK: Evaluating

    /// The values of an expression for the rows so far, valid until the next call.
    package func evaluate(_ number: Int, stage: Int) throws(DocumentError) -> UnsafeBufferPointer<Int64> {
        let (count, stride) = (rowCount, Self.rowCountMax)
        var (next, top) = (number, column(0) - stride)
        while true {
            switch steps[next] {
            case .end: return UnsafeBufferPointer(start: top, count: count)
            case .input(let place):
                top += stride
                top.update(from: column(Self.depthMax + place), count: count)
            case .constant(let value):
                top += stride
                top.update(repeating: value, count: count)
            case .apply(let op):
                top -= stride
                let hasOverflowed =
                    switch op {
                    case .add: Self.combine(top, count) { $0.addingReportingOverflow($1) }
                    case .subtract: Self.combine(top, count) { $0.subtractingReportingOverflow($1) }
                    default: Self.combine(top, count) { $0.multipliedReportingOverflow(by: $1) }
                    }
                if hasOverflowed { throw ExpressionProgram.overflow(op, stage: stage) }
            }
            next += 1
        }
    }

    /// Replaces a column by its combination with the next one. Returns whether a result has overflowed.
    @inline(__always)
    private static func combine(
        _ left: UnsafeMutablePointer<Int64>, _ count: Int, _ operation: (Int64, Int64) -> (Int64, Bool)
    ) -> Bool {
        for row in 0..<count {
            let (result, overflow) = operation(left[row], left[row &+ rowCountMax])
            if overflow { return true }
            left[row] = result
        }
        return false
    }
}

extension ExpressionProgram {
    func name(_ place: Int32) -> UnsafeRawBufferPointer {
        pool.bytes(at: Int(names[Int(place)].offset), count: Int(names[Int(place)].count))
    }

    fileprivate func isSamePath(_ left: Int32, _ right: Int32) -> Bool {
        let (left, right) = (nodes[Int(left)], nodes[Int(right)])
        return left.count == right.count
            && (0..<left.count).allSatisfy { areEqual(name(left.first + $0), name(right.first + $0)) }
    }
}
