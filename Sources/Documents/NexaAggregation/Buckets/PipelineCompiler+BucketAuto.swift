import NexaDocumentModel
import NexaWire

extension PipelineCompiler {
    /// `$bucketAuto`: finds the bucket of each row, then groups and sorts by it.
    mutating func bucketAuto(_ value: ValueBytes) throws(DocumentError) -> [Stage] {
        let given: StageOptions = try options(
            "$bucketAuto", value, required: ["groupBy", "buckets"], optional: ["output", "granularity"])
        let groupBy: ValueBytes = given["groupBy"]!
        guard groupBy.isMap || groupBy.textBytes?.first == UInt8(ascii: "$") else {
            throw given.refuse("needs an expression as 'groupBy', such as \"$price\"")
        }
        guard var outputs = FieldWalk(given["output"] ?? program.single.emptyMap) else {
            throw given.refuse("needs an object of accumulators as 'output'")
        }
        var accumulators: [Accumulator] = []
        while outputs.next() {
            guard !outputs.isNamed("_id") else { throw given.refuse("does not accept '_id' in 'output'") }
            accumulators.append(try accumulator(outputs.name, outputs.value))
        }
        if accumulators.isEmpty {
            let name: [UInt8] = MessagePackValue.string("count").encoded()
            accumulators = [Accumulator(operation: .count, name: name, argument: expressions.constant(program.single.null))]
        }
        let plan: BucketAutoStage.Plan = .init(
            key: try expressions.compile(groupBy), arguments: accumulators.map(\.argument),
            bucketCount: try given.integer("buckets", atLeast: 1), granularity: try given.choice("granularity"))
        let order: [UInt8] = MessagePackValue.map([.init("_id", 1)]).encoded()
        return [
            BucketAutoStage(plan, byteCountMax: byteCountMax, program, stage: number, work),
            // It only replays records, and so never evaluates its key.
            GroupStage(key: plan.key, accumulators, byteCountMax: byteCountMax, program, stage: number, work),
            try order.span.withUnsafeBytes { order throws(DocumentError) in try sort(order) },
        ]
    }
}
