import Glibc
import NexaDocumentModel
import NexaWire

/// Logarithms and trigonometry, which return doubles, and operators on the bits of integers. Null and missing operands make the
/// result null; NaN makes it NaN.
extension ExpressionProgram {
    func function(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let operand = try operand(0, node, row)
        if operand.isNullOrMissing { return single.null }
        guard let x = UpdateNumber(operand)?.asDouble else { throw wrongType(node.op, "a number", operand) }
        try refuseDecimal(operand, node.op)
        switch node.op {
        case .ln where x <= 0, .log10 where x <= 0: throw failure(node.op, "needs a number above 0")
        case .sin where x.isInfinite, .cos where x.isInfinite, .tan where x.isInfinite:
            throw failure(node.op, "needs a finite number")
        case .asin where abs(x) > 1, .acos where abs(x) > 1, .atanh where abs(x) > 1:
            throw failure(node.op, "needs a number from -1 to 1")
        case .acosh where x < 1: throw failure(node.op, "needs a number of 1 or more")
        default: return try value(.float(Self.apply(node.op, to: x)))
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
        guard let x = UpdateNumber(left)?.asDouble else { throw wrongType(node.op, "numbers", left) }
        if right.isNullOrMissing { return single.null }
        guard let y = UpdateNumber(right)?.asDouble else { throw wrongType(node.op, "numbers", right) }
        try refuseDecimal(left, node.op)
        try refuseDecimal(right, node.op)
        if node.op == .atan2 { return try value(.float(atan2(x, y))) }
        if x <= 0 || y <= 0 || y == 1 { throw failure(.log, "needs a number above 0, and a base above 0 other than 1") }
        return try value(.float(log(x) / log(y)))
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
