import CSupport

extension CompiledFilter {
    /// The top-level fields on which its verdict depends, with repetitions; nil: any.
    package var fields: [[UInt8]]? {
        var names: [[UInt8]] = []
        var index = 0
        while index < Int(program.node_count) {
            let node = program.nodes[index]
            // The paths within an `$elemMatch` begin at the element.
            index = node.op < NEXA_FILTER_EQ.rawValue ? index + 1 : Int(node.end)
            if node.op < NEXA_FILTER_EQ.rawValue { continue }
            if node.op == NEXA_FILTER_EXPRESSION.rawValue {
                guard node.operand < ExpressionCondition.joinNumber else { return nil }
                continue
            }
            guard node.op != NEXA_FILTER_TEXT.rawValue, node.segment_count > 0 else { return nil }
            let segment = program.segments[Int(node.segment)]
            names.append(Array(UnsafeBufferPointer(start: program.pool + Int(segment.offset), count: Int(segment.len))))
        }
        guard let evaluator = expressions?.evaluator else { return names }
        return evaluator.fields.map { names + $0 }
    }
}
