import NexaDocumentModel
import NexaWire

/// Finds the keys by which a stage sorts or groups and that may mix server times with other values.
extension PipelineCompiler {
    /// Nil if the stage, which has been compiled, has no such key.
    mutating func timeCheck(_ name: String, _ value: ValueBytes) throws(DocumentError) -> Stage? {
        let firstNode: Int = program.nodes.count
        var keys: [Int32] = []
        switch name {
        case "$sort": try addKeys(ofSort: value, to: &keys)
        case "$sortByCount": try addKeys(of: value, to: &keys)
        case "$group":
            try addKeys(of: findValue("_id", in: value) ?? .none, to: &keys)
            try addKeys(ofAccumulators: value, to: &keys)
        case "$bucket": try addKeys(ofAccumulators: findValue("output", in: value) ?? .none, to: &keys)
        case "$bucketAuto", "$setWindowFields":
            try addKeys(of: findValue("groupBy", in: value) ?? findValue("partitionBy", in: value) ?? .none, to: &keys)
            try addKeys(ofSort: findValue("sortBy", in: value) ?? .none, to: &keys)
            try addKeys(ofAccumulators: findValue("output", in: value) ?? .none, to: &keys)
        default: break
        }
        if keys.isEmpty { return nil }
        let check = TimeCheckStage(keys, for: name, program, stage: number, work)
        check.nodes = firstNode..<program.nodes.count
        return check
    }

    /// Each field of an object and each element of an array is a key of its own.
    private mutating func addKeys(of expression: ValueBytes, to keys: inout [Int32]) throws(DocumentError) {
        if var walk = FieldWalk(expression), !PipelineFields.isOperator(expression) {
            while walk.next() { try addKeys(of: walk.value, to: &keys) }
        } else if expression.isArray {
            var elements = ElementWalk(expression)
            while let element = elements.next() { try addKeys(of: element, to: &keys) }
        } else if fields.mayMixTimes(expression) {
            keys.append(try expressions.compile(expression))
        }
    }

    private mutating func addKeys(ofSort sort: ValueBytes, to keys: inout [Int32]) throws(DocumentError) {
        guard var walk = FieldWalk(sort) else { return }
        while walk.next() {
            guard fields.isMixed(walk.name) else { continue }
            let reference: [UInt8] = MessagePackValue.string("$" + walk.name.text).encoded()
            let key: Int32 = try reference.span.withUnsafeBytes { bytes throws(DocumentError) in try expressions.compile(bytes) }
            keys.append(key)
        }
    }

    private mutating func addKeys(ofAccumulators output: ValueBytes, to keys: inout [Int32]) throws(DocumentError) {
        guard var walk = FieldWalk(output) else { return }
        while walk.next() {
            guard !walk.isNamed("_id"), var accumulator = FieldWalk(walk.value) else { continue }
            while accumulator.next() {
                if accumulator.isNamed("$addToSet") {
                    try addKeys(of: accumulator.value, to: &keys)
                } else if ["$top", "$bottom", "$topN", "$bottomN"].contains(accumulator.name.text) {
                    try addKeys(ofSort: findValue("sortBy", in: accumulator.value) ?? .none, to: &keys)
                }
            }
        }
    }
}
