import Glibc
import NexaWire

/// Logarithms and trigonometry, which return doubles or decimals, and operators on the bits of integers. Null and
/// missing operands make the result null; NaN makes it NaN.
extension ExpressionProgram {
    func function(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let operand = try operand(0, node, row)
        if operand.isNullOrMissing { return single.null }
        guard let number = UpdateNumber(operand) else { throw wrongType(node.op, "a number", operand) }
        if case .decimal(let decimal) = number { return try function(node.op, of: decimal) }
        let x: Double = number.asDouble
        if !x.isNaN {
            try checkDomain(
                node.op, sign: x > 0 ? 1 : -1, beyondOne: abs(x) > 1 ? 1 : abs(x) < 1 ? -1 : 0, isInfinite: x.isInfinite)
        }
        return try value(.float(Self.apply(node.op, to: x)))
    }

    /// `beyondOne` is the sign of the operand's magnitude minus 1.
    func checkDomain(_ op: ExpressionOperator, sign: Int, beyondOne: Int, isInfinite: Bool) throws(DocumentError) {
        switch op {
        case .ln, .log10: if sign <= 0 { throw failure(op, "needs a number above 0") }
        case .sin, .cos, .tan: if isInfinite { throw failure(op, "needs a finite number") }
        case .asin, .acos, .atanh: if beyondOne > 0 { throw failure(op, "needs a number from -1 to 1") }
        case .acosh: if sign <= 0 || beyondOne < 0 { throw failure(op, "needs a number of 1 or more") }
        default: break
        }
    }

    private static func apply(_ op: ExpressionOperator, to x: Double) -> Double {
        switch op {
        case .exp: exp(x)
        case .ln: log(x)
        case .log10: log10(x)
        case .sin: sin(x)
        case .cos: cos(x)
        case .tan: tan(x)
        case .asin: asin(x)
        case .acos: acos(x)
        case .atan: atan(x)
        case .sinh: sinh(x)
        case .cosh: cosh(x)
        case .tanh: tanh(x)
        case .asinh: asinh(x)
        case .acosh: acosh(x)
        case .atanh: atanh(x)
        case .degreesToRadians: x * (Double.pi / 180)
        default: x * (180 / Double.pi)
        }
    }

    /// `$log` and `$atan2`.
    func binaryFunction(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let (left, right): (ValueBytes, ValueBytes) = (try operand(0, node, row), try operand(1, node, row))
        if left.isNullOrMissing || (node.op == .log && right.isNullOrMissing) { return single.null }
        guard let first = UpdateNumber(left) else { throw wrongType(node.op, "numbers", left) }
        if right.isNullOrMissing { return single.null }
        guard let second = UpdateNumber(right) else { throw wrongType(node.op, "numbers", right) }
        let result: UpdateNumber?
        let (x, y): (Double, Double) = (first.asDouble, second.asDouble)
        // As in MongoDB, a logarithm with NaN is one of doubles.
        if first.isDecimal || second.isDecimal, node.op == .atan2 || !(x.isNaN || y.isNaN) {
            result = try function(node.op, of: first.asDecimal, second.asDecimal)
        } else {
            result = node.op == .atan2 ? .float(atan2(x, y)) : x <= 0 || y <= 0 || y == 1 ? nil : .float(log(x) / log(y))
        }
        guard let result else { throw failure(.log, "needs a number above 0, and a base above 0 other than 1") }
        return try value(result)
    }

    func bitwise(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        var bits: Int64 = node.op == .bitAnd || node.op == .bitNot ? -1 : 0
        for index in 0..<Int(node.operandCount) {
            let value = try operand(index, node, row)
            if value.isNullOrMissing { return single.null }
            guard value.kind == .int, let number = value.wholeNumber else {
                throw wrongType(node.op, "signed integers of at most 64 bits", value)
            }
            bits = node.op == .bitAnd ? bits & number : node.op == .bitOr ? bits | number : bits ^ number
        }
        return try value(Int(bits))
    }
}
