import NexaWire

/// Most updates with operators only set whole fields and add to them: `{"$set": {"name": "Ann"}, "$inc": {"visits": 1}}`. They
/// are merged like a map of fields, which takes less time than a program. All other updates, and those with an error, are left to
/// the program.
extension UpdateFields {
    /// Lists the fields of `updates`, a map of operators; false: it needs a program, and nothing is listed.
    mutating func listWholeFields(_ updates: UnsafeRawBufferPointer) -> Bool {
        if addWholeFields(updates) { return true }
        fields.removeAll(keepingCapacity: true)
        return false
    }

    private mutating func addWholeFields(_ updates: UnsafeRawBufferPointer) -> Bool {
        guard var operators = FieldWalk(updates) else { return false }
        while operators.next() {
            let adds = operators.isNamed("$inc")
            guard adds || operators.isNamed("$set"), var walk = FieldWalk(operators.value) else { return false }
            while walk.next() {
                guard fields.count < Self.linearCountMax, Self.isPlain(walk), find(walk.name) == nil else { return false }
                if adds, UpdateNumber(walk.value) == nil { return false }
                fields.append(Field(name: walk.name, entry: walk.entry, increment: adds ? walk.value : .none))
            }
            guard walk.isWhole else { return false }
        }
        return operators.isWhole
    }

    /// Whether the name has no dots and is not that of a field with special rules: `_id`, `id`, `vector` and the timestamps.
    private static func isPlain(_ field: FieldWalk) -> Bool {
        switch field.name.first {
        case nil, UInt8(ascii: "_"), UInt8(ascii: "$"): return false
        case UInt8(ascii: "i") where field.isNamed("id"): return false
        case UInt8(ascii: "v") where field.isNamed("vector"): return false
        default: return !field.name.contains(UInt8(ascii: "."))
        }
    }

    /// Adds the field to the splice with the sum of `stored` and its increment; without `stored` that is the increment. False:
    /// `stored` is no number, or the sum is too large.
    mutating func addIncrement(of index: Int, to stored: UnsafeRawBufferPointer, _ splice: inout DocumentSplice) -> Bool {
        let field = fields[index]
        guard let increment = UpdateNumber(field.increment) else { return false }
        var sum: UpdateNumber? = increment
        if !stored.isEmpty {
            guard let old = UpdateNumber(stored) else { return false }
            sum = old.adding(increment)?.replacing(old)
        }
        guard let sum else { return false }
        let start = sums.byteCount
        sum.write(to: sums)
        splice.append(UnsafeRawBufferPointer(rebasing: field.entry.dropLast(field.increment.count)), fieldCount: 1)
        // The buffer has room for all sums, so it does not move.
        splice.append(UnsafeRawBufferPointer(rebasing: sums.bytes[start...]), fieldCount: 0)
        return true
    }
}
