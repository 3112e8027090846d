import NexaWire

/// What the operators do to one value.
extension UpdateProgram {
    mutating func perform(
        _ operation: UpdateOperator, _ node: Int, _ old: UnsafeRawBufferPointer
    ) throws(DocumentError) -> Change {
        let operand = nodes[node].operand
        switch operation {
        case .set:
            output.append(operand)
        case .setOnInsert:
            guard isInsert else { return .kept }
            output.append(operand)
        case .moved:
            if operand.isEmpty { return .kept }
            output.append(operand)
        case .unset:
            return old.isEmpty ? .kept : .removed
        case .rename:
            return old.isEmpty ? .kept : .removed
        case .min:
            if !old.isEmpty, collation.compare(operand, old) >= 0 { return .kept }
            output.append(operand)
        case .max:
            if !old.isEmpty, collation.compare(operand, old) <= 0 { return .kept }
            output.append(operand)
        case .inc, .mul:
            try calculate(operation, node, old)
        case .currentDate:
            // BSON has only milliseconds, and a value that was read must match itself in a filter.
            let now: Int64 = isVerbatim ? microseconds / 1000 * 1000 : microseconds
            let (seconds, rest) = now.quotientAndRemainder(dividingBy: 1_000_000)
            let time = Timestamp(
                seconds: rest < 0 ? seconds - 1 : seconds, nanoseconds: UInt32(rest < 0 ? rest + 1_000_000 : rest) * 1000)
            time.body.withUnsafeBytes { output.writeExt(type: -1, $0) }
        case .push, .pull, .pullAll, .pop, .addToSet:
            return try changeArray(operation, node, old)
        }
        return .written
    }

    private func calculate(
        _ operation: UpdateOperator, _ node: Int, _ old: UnsafeRawBufferPointer
    ) throws(DocumentError) {
        guard let operand = UpdateNumber(nodes[node].operand) else { preconditionFailure("the compiler checks operands") }
        guard !old.isEmpty else { return (operation == .inc ? operand : operand.zero).write(to: output) }
        guard let number = UpdateNumber(old) else {
            throw operation.refusal(nodes[node].path, "the field holds \(Self.kindName(old)), not a number")
        }
        guard let result = operation == .inc ? number.adding(operand) : number.multiplied(by: operand) else {
            throw operation.refusal(nodes[node].path, "the result overflows a 64-bit integer")
        }
        result.replacing(number).write(to: output)
    }

    // MARK: $rename

    /// Finds the values that `$rename` moves, before anything changes, and makes them the operands of the new paths. One walk
    /// serves all of them.
    mutating func findMoved(in stored: DocumentView?) throws(DocumentError) {
        var values: [UnsafeRawBufferPointer] = Array(repeating: .none, count: nodes.count)
        if let stored { try locate(0, stored.bytes, &values) }
        for rename in renames {
            try budget.spend()
            nodes[rename.to].operand = .none
            let path: UnsafeRawBufferPointer = nodes[rename.from].path
            _ = try depth(of: rename.from, values, path)
            let value: UnsafeRawBufferPointer = values[rename.from]
            if value.isEmpty { continue }
            try checkDepth(value, try depth(of: rename.to, values, path), .rename, path)
            nodes[rename.to].operand = value
        }
    }

    /// Records the values of `node` and of the nodes below it that are reached through maps.
    private func locate(
        _ node: Int, _ value: UnsafeRawBufferPointer, _ values: inout [UnsafeRawBufferPointer]
    ) throws(DocumentError) {
        values[node] = value
        guard nodes[node].childCount > 0, var walk = FieldWalk(value) else { return }
        try budget.spend(walk.fieldCount >> 2)
        while walk.next() {
            if let child: Int = child(of: node, named: walk.name) { try locate(child, walk.value, &values) }
        }
    }

    /// The number of segments of a node's path. Refuses the `$rename` of `path` if one of them is in an array.
    private func depth(
        of node: Int, _ values: [UnsafeRawBufferPointer], _ path: UnsafeRawBufferPointer
    ) throws(DocumentError) -> Int {
        var node: Int = node
        var depth: Int = 0
        while node != 0 {
            node = nodes[node].parent
            depth += 1
            if values[node].kind == .array { throw UpdateOperator.rename.refusal(path, "it cannot traverse arrays") }
        }
        return depth
    }
}
