import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaWire

/// `$group` and the stages that are built on it, and `$sample`.
extension PipelineCompiler {
    mutating func group(_ value: ValueBytes) throws(DocumentError) -> Stage {
        guard var walk = FieldWalk(value) else { throw refuse("$group", "needs an object with '_id'") }
        var key: Int32?
        var accumulators: [Accumulator] = []
        while walk.next() {
            if walk.isNamed("_id") {
                key = try expressions.compileGroupKey(walk.value)
            } else {
                accumulators.append(try accumulator(walk.name, walk.value))
            }
        }
        guard let key else { throw refuse("$group", "needs '_id', the group key; null makes one group") }
        return GroupStage(
            key: key, accumulators, byteCountMax: byteCountMax, program, stage: number,
            isVectorized: source.store.optimizations.contains(.vectorization), work)
    }

    /// `{operator: expression}` for the field `name`.
    mutating func accumulator(_ name: UnsafeRawBufferPointer, _ value: ValueBytes) throws(DocumentError) -> Accumulator {
        try program.charge(256 + name.count)
        let label = OutputBytes()
        label.writeString(bytes: name)
        let nameValue = withExtendedLifetime(label) { Array(label.bytes) }
        guard !name.isEmpty, name[0] != UInt8(ascii: "$"), !name.contains(UInt8(ascii: ".")) else {
            throw refuse("$group", "does not accept '\(name.text)' as a field name")
        }
        guard var walk = FieldWalk(value), walk.fieldCount == 1, walk.next() else {
            throw refuse("$group", "needs one accumulator for '\(name.text)', such as {\"$sum\": 1}")
        }
        let op = walk.name.text
        guard let operation = Accumulator.Operation(rawValue: op) else { throw refuse(op, "is not a known accumulator") }
        switch operation {
        case .count:
            guard walk.value.isMap, FieldWalk(walk.value)?.fieldCount == 0 else { throw refuse(op, "needs an empty object") }
            return Accumulator(operation: .count, name: nameValue, argument: expressions.constant(program.single.null))
        case .percentile, .median:
            let values = try expressions.named(
                op, operation == .median ? ["input", "method"] : ["input", "p", "method"], required: operation == .median ? 1 : 2,
                walk.value)
            let shares = try expressions.shares(op, operation == .median ? nil : values[1], method: values[values.count - 1])
            return Accumulator(
                operation: operation, name: nameValue, argument: try expressions.compile(values[0]!), shares: shares)
        case .firstN, .lastN, .minN, .maxN, .top, .topN, .bottom, .bottomN: return try selecting(operation, nameValue, walk.value)
        case .first, .last, .push, .addToSet: break
        default:
            // The expression of the same name takes an array of operands. Here it would be one value.
            if walk.value.isArray { throw refuse(op, "takes one expression as an accumulator, not an array of operands") }
        }
        return Accumulator(operation: operation, name: nameValue, argument: try expressions.compile(walk.value), stage: number)
    }

    /// `{input, n}`, `{output, sortBy}` or `{output, sortBy, n}`.
    private mutating func selecting(_ operation: Accumulator.Operation, _ name: [UInt8], _ value: ValueBytes)
        throws(DocumentError) -> Accumulator
    {
        let op: String = operation.rawValue
        let names: [StaticString] =
            switch operation {
            case .top, .bottom: ["output", "sortBy"]
            case .topN, .bottomN: ["output", "sortBy", "n"]
            default: ["input", "n"]
            }
        let values = try expressions.named(op, names, required: names.count, value)
        var argument: Int32 = try expressions.compile(values[0]!)
        var order: SortSpec?
        if let sortBy = findValue("sortBy", in: value) {
            let index: Int32 = try expressions.order(op, sortBy)
            order = program.orders[Int(index)]
            argument = expressions.append(.ranked, first: index, [argument])
        }
        let limit: Int32 = try expressions.compile(findValue("n", in: value) ?? program.single[1])
        let selection = try Selection(operation, order: order, limit: limit, program, stage: number)
        return Accumulator(operation: operation, name: name, argument: argument, selection: selection)
    }

    /// `$sortByCount`: a `$group` by the expression with a `count`, then a `$sort` with the largest count first.
    mutating func sortByCount(_ value: ValueBytes) throws(DocumentError) -> [Stage] {
        guard value.isMap || value.textBytes?.first == UInt8(ascii: "$") else {
            throw refuse("$sortByCount", "needs an expression, such as \"$city\"")
        }
        let count = Accumulator(operation: .count, name: Self.name("count"), argument: expressions.constant(program.single.null))
        let key = try expressions.compileGroupKey(value)
        return [
            GroupStage(key: key, [count], byteCountMax: byteCountMax, program, stage: number, work),
            try sort(by: "count", isDescending: true),
        ]
    }

    /// `$bucket`: a `$group` by the lower bound of the range that a value lies in, then a `$sort` by that bound.
    mutating func bucket(_ value: ValueBytes) throws(DocumentError) -> [Stage] {
        let op = "$bucket"
        guard var walk = FieldWalk(value) else { throw refuse(op, "needs an object with 'groupBy' and 'boundaries'") }
        var key: Int32?
        var fallback: Int32 = -1
        var fallbackValue = ValueBytes.none
        var boundaries: [ValueBytes] = []
        var hasOutput = false
        var accumulators: [Accumulator] = []
        while walk.next() {
            if walk.isNamed("groupBy") {
                key = try expressions.compile(walk.value)
            } else if walk.isNamed("boundaries") {
                var elements = ElementWalk(walk.value)
                while let element = elements.next() { boundaries.append(element) }
            } else if walk.isNamed("default") {
                fallbackValue = walk.value
                fallback = expressions.constant(walk.value)
            } else if walk.isNamed("output"), var fields = FieldWalk(walk.value) {
                hasOutput = true
                while fields.next() { accumulators.append(try accumulator(fields.name, fields.value)) }
            } else {
                throw refuse(op, "takes 'groupBy', 'boundaries', 'default' and 'output'; '\(walk.name.text)' is invalid")
            }
        }
        guard let key, boundaries.count >= 2,
            zip(boundaries, boundaries.dropFirst()).allSatisfy({ work.collation.compare($0, $1) < 0 })
        else {
            throw refuse(op, "needs 'groupBy', and at least two 'boundaries' in ascending order")
        }
        if fallback >= 0, work.collation.compare(fallbackValue, boundaries[0]) >= 0,
            work.collation.compare(fallbackValue, boundaries.last!) < 0
        {
            throw refuse(op, "needs a 'default' outside of its boundaries")
        }
        if !hasOutput {
            accumulators = [
                Accumulator(operation: .count, name: Self.name("count"), argument: expressions.constant(program.single.null))
            ]
        }
        let operands = [key, fallback] + boundaries.map { expressions.constant($0) }
        let range = expressions.append(.bucket, operands)
        return [
            GroupStage(key: range, accumulators, byteCountMax: byteCountMax, program, stage: number, work),
            try sort(by: "_id", isDescending: false),
        ]
    }

    private static func name(_ text: String) -> [UInt8] { MessagePackValue.string(text).encoded() }

    private func sort(by field: String, isDescending: Bool) throws(DocumentError) -> Stage {
        let order = MessagePackValue.map([.init(field, .int(isDescending ? -1 : 1))]).encoded()
        return try order.span.withUnsafeBytes { order throws(DocumentError) in try sort(order) }
    }

    mutating func sample(_ value: ValueBytes) throws(DocumentError) -> Stage {
        guard var walk = FieldWalk(value), walk.fieldCount == 1, walk.next(), walk.isNamed("size"),
            let size = walk.value.wholeNumber,
            size > 0
        else { throw refuse("$sample", "needs an object with 'size', a positive integer") }
        return SampleStage(size: Int(size), work)
    }
}
