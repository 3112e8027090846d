import NexaWire

/// Comparisons, and operators that choose by a condition. Values are compared in the order of `sort`, except that a missing field
/// is below null.
extension ExpressionProgram {
    func compare(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let left = try operand(0, node, row)
        let right = try operand(1, node, row)
        let order = self.order(left, right)
        switch node.op {
        case .eq: return single.bool(order == 0)
        case .ne: return single.bool(order != 0)
        case .gt: return single.bool(order > 0)
        case .gte: return single.bool(order >= 0)
        case .lt: return single.bool(order < 0)
        case .lte: return single.bool(order <= 0)
        default: return single[order < 0 ? 0xFF : order > 0 ? 1 : 0]
        }
    }

    func order(_ left: ValueBytes, _ right: ValueBytes) -> Int32 {
        if left.count == 0 || right.count == 0 { return (left.count == 0 ? 0 : 1) - (right.count == 0 ? 0 : 1) }
        return work.collation.compareWithTimes(left, right)
    }

    func decide(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let count = Int(node.operandCount)
        switch node.op {
        case .and:
            for index in 0..<count where try !operand(index, node, row).isTrue { return single.bool(false) }
            return single.bool(true)
        case .or:
            for index in 0..<count where try operand(index, node, row).isTrue { return single.bool(true) }
            return single.bool(false)
        case .not: return single.bool(!(try operand(0, node, row).isTrue))
        case .cond: return try operand(try operand(0, node, row).isTrue ? 1 : 2, node, row)
        case .ifNull:
            for index in 0..<count - 1 {
                let value = try operand(index, node, row)
                if !value.isNullOrMissing { return value }
            }
            return try operand(count - 1, node, row)
        default:
            // `$switch`: a condition and its value in turn, and the default last.
            for index in stride(from: 0, to: count - 1, by: 2) where try operand(index, node, row).isTrue {
                return try operand(index + 1, node, row)
            }
            guard hasOperand(count - 1, node) else { throw failure(.choose, "has no branch for a row, and no 'default'") }
            return try operand(count - 1, node, row)
        }
    }

    /// Operands: the value, the default or none, and the boundaries, which are constants in ascending order.
    func bucket(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let value = try operand(0, node, row)
        var (low, high) = (2, Int(node.operandCount))
        while low < high {
            let middle = (low + high) / 2
            let boundary = try operand(middle, node, row)
            if order(boundary, value) <= 0 { low = middle + 1 } else { high = middle }
        }
        // `low` is the first boundary above the value.
        if low > 2, low < Int(node.operandCount) { return try operand(low - 1, node, row) }
        guard hasOperand(1, node) else {
            throw PipelineError.refuse(
                stage: stage, "$bucket", "has no range for a value of type \(value.typeName), and no 'default'")
        }
        return try operand(1, node, row)
    }
}
