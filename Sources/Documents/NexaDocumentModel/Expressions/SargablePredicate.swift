import CSupport
import NexaWire

/// The part of a `$expr` by which documents can be found: comparisons between a value of the
/// document and one that is the same for all documents of a scan. The expression implies it.
///
/// Parameters are the variables that are bound outside the expression, by the `let` of a `$lookup`.
package struct SargablePredicate {
    package struct Comparison {
        package enum Kind: Equatable {
            /// With the inner value on the left.
            case scalar(nexa_filter_op)
            /// `$in`, with the array on this side.
            case outerArray, innerArray
        }

        let node: Int32
        package let kind: Kind
        /// The node that reads the document and no parameter, and the one that reads no document.
        package let inner: Int32
        package let outer: Int32
        /// Nil if `inner` is computed.
        package let path: FieldPath?
        package let isParameterized: Bool
    }

    /// All of them hold, and one element of each disjunction.
    package private(set) var comparisons: [Comparison] = []
    package private(set) var disjunctions: [[SargablePredicate]] = []

    /// `parameterCount`: the number of the program's variables before the expression was compiled.
    init(_ node: Int32, _ program: ExpressionProgram, parameterCount: Int) {
        var remaining = FilterLimits().nodeCountMax
        add(node, program, parameterCount, &remaining)
    }

    private init() {}

    private var isEmpty: Bool { comparisons.isEmpty && disjunctions.isEmpty }

    /// `remaining`: how many more comparisons are taken.
    private mutating func add(_ index: Int32, _ program: ExpressionProgram, _ parameterCount: Int, _ remaining: inout Int) {
        guard remaining > 0 else { return }
        let (op, operands) = (program.nodes[Int(index)].op, program.operands(of: index))
        if op == .and || (op == .or && operands.count == 1) {
            for operand in operands { add(operand, program, parameterCount, &remaining) }
        } else if op == .or {
            let branches = operands.map { operand in
                var branch = SargablePredicate()
                branch.add(operand, program, parameterCount, &remaining)
                return branch
            }
            if !branches.isEmpty, !branches.contains(where: \.isEmpty) { disjunctions.append(branches) }
        } else if let kinds = Self.kinds(of: op) {
            let inputs = operands.map { program.inputs(of: $0, parameterCount: parameterCount) }
            guard let side = inputs.firstIndex(of: .document), inputs[1 - side].isSubset(of: .parameters) else { return }
            let comparison = Comparison(
                node: index, kind: kinds[side], inner: operands[side], outer: operands[1 - side],
                path: kinds[side] == .innerArray ? nil : program.fieldPath(operands[side]),
                isParameterized: !inputs[1 - side].isEmpty)
            // Without a path it can only be a key of a hash join.
            if comparison.path != nil || (comparison.isParameterized && (op == .eq || op == .contains)) {
                comparisons.append(comparison)
                remaining -= 1
            }
        }
    }

    /// If the document is on the left, and if it is on the right.
    private static func kinds(of op: ExpressionOperator) -> [Comparison.Kind]? {
        switch op {
        case .eq: [.scalar(NEXA_FILTER_EQ), .scalar(NEXA_FILTER_EQ)]
        case .gt: [.scalar(NEXA_FILTER_GT), .scalar(NEXA_FILTER_LT)]
        case .gte: [.scalar(NEXA_FILTER_GTE), .scalar(NEXA_FILTER_LTE)]
        case .lt: [.scalar(NEXA_FILTER_LT), .scalar(NEXA_FILTER_GT)]
        case .lte: [.scalar(NEXA_FILTER_LTE), .scalar(NEXA_FILTER_GTE)]
        case .contains: [.outerArray, .innerArray]
        default: nil
        }
    }

    /// With the current values of the parameters.
    func bounds(_ program: ExpressionProgram, _ derivation: inout BoundsDerivation, _ memory: inout MemoryReservation)
        throws(DocumentError) -> ExpressionBounds
    {
        var fields: [(path: FieldPath, comparisons: [ExpressionComparison])] = []
        for comparison in comparisons where comparison.isParameterized ? derivation.usesParameters : derivation.usesConstants {
            guard let path = comparison.path, let known = try comparison.evaluate(program, &derivation.byteCount, &memory) else {
                continue
            }
            if let index = fields.firstIndex(where: { $0.path == path }) {
                fields[index].comparisons.append(known)
            } else {
                fields.append((path, [known]))
            }
        }
        var bounds = ExpressionBounds()
        for (path, comparisons) in fields { bounds.require(path, satisfies: comparisons, program.work.collation) }
        for branches in disjunctions {
            bounds.unions.append(
                try branches.map { branch throws(DocumentError) in
                    try branch.bounds(program, &derivation, &memory)
                })
        }
        return bounds
    }

    /// Whether it is false for the document, without the comparisons that fail.
    func isFalse(for document: ValueBytes, _ program: ExpressionProgram) -> Bool {
        comparisons.contains { (try? program.evaluate($0.node, document, stage: program.stage) { $0.isTrue }) == false }
            || disjunctions.contains { $0.allSatisfy { $0.isFalse(for: document, program) } }
    }
}

extension SargablePredicate.Comparison {
    /// A value with its interval in the plan.
    private static let valueByteCount = 384
    /// Smaller bounds are covered by the reservation that every request has for its cursor.
    private static let unreservedByteCountMax = 16 << 10
    private static let byteCountMax = 24 << 20

    /// Nil if the outer value fails, which the filter reports if a document gets that far, or if
    /// there is no memory to spare for its bounds.
    fileprivate func evaluate(_ program: ExpressionProgram, _ byteCount: inout Int, _ memory: inout MemoryReservation)
        throws(DocumentError) -> ExpressionComparison?
    {
        do {
            return try program.evaluate(outer, .none, stage: program.stage) { value in
                let elements = ElementWalk(value)
                var (count, rest): (Int, ElementWalk) = (1, elements)
                // A time has intervals for each of its forms.
                while kind == .outerArray, let element = rest.next() {
                    count += element.serverTime != nil ? 8 : element.date != nil ? 3 : 1
                }
                let total = byteCount + 3 * value.count + Self.valueByteCount * count
                if total > Self.unreservedByteCountMax {
                    guard total <= Self.byteCountMax, memory.tryGrow(to: total) else { return nil }
                }
                byteCount = total
                if case .scalar(let op) = kind { return ExpressionComparison(op, value) }
                return value.isArray
                    ? ExpressionComparison(oneOf: sequence(state: elements) { $0.next() }.map { [UInt8]($0) }) : nil
            }
        } catch {
            guard error.isExpressionFailure else { throw error }
            return nil
        }
    }
}

extension ExpressionProgram {
    /// What the value of an expression depends on.
    fileprivate struct Inputs: OptionSet {
        let rawValue: UInt8
        static let document = Inputs(rawValue: 1)
        static let parameters = Inputs(rawValue: 2)
        static let chance = Inputs(rawValue: 4)
    }

    fileprivate func operands(of index: Int32) -> [Int32] {
        let node = nodes[Int(index)]
        return (0..<node.operandCount).map { operands[Int(node.firstOperand + $0)] }.filter { $0 >= 0 }
    }

    fileprivate func inputs(of index: Int32, parameterCount: Int) -> Inputs {
        let node = nodes[Int(index)]
        switch node.op {
        case .path: return .document
        case .variable: return node.variable < parameterCount ? .parameters : []
        case .rand: return .chance
        default: return operands(of: index).reduce([]) { $0.union(inputs(of: $1, parameterCount: parameterCount)) }
        }
    }

    fileprivate func fieldPath(_ index: Int32) -> FieldPath? {
        let node = nodes[Int(index)]
        guard node.op == .path else { return nil }
        let segments = (0..<node.count).map { names[Int(node.first + $0)] }.map {
            [UInt8](pool.bytes(at: Int($0.offset), count: Int($0.count)))
        }
        return [UInt8](segments.joined(separator: [UInt8(ascii: ".")])).withUnsafeBytes { FieldPath($0) }
    }
}
