import NexaWire

extension ExpressionProgram {
    func array(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        if node.op == .contains { return try contains(node, row) }
        if node.op == .concatArrays { return try concatArrays(node, row) }
        let array = try operand(0, node, row)
        if node.op == .isArray { return single.bool(array.isArray) }
        if node.op == .size {
            guard array.isArray else { throw wrongType(.size, "an array", array) }
            return try value(ElementWalk(array).remaining)
        }
        if array.isNullOrMissing { return single.null }
        // A null operand makes the result null, whatever the type of the first one.
        let second = try operand(1, node, row)
        if node.operandCount > 1, second.isNullOrMissing { return single.null }
        guard array.isArray else { throw wrongType(node.op, "an array", array) }
        let count = ElementWalk(array).remaining
        switch node.op {
        case .first: return try element(0, of: array)
        case .last: return try element(count - 1, of: array)
        case .arrayElemAt:
            guard let index = second.wholeNumber else { throw wrongType(.arrayElemAt, "an integer as its index", second) }
            let position = index < 0 ? Int64(count).addingReportingOverflow(index).partialValue : index
            return position >= 0 && position < count ? try element(Int(position), of: array) : .none
        default: return try slice(node, array, second, row)
        }
    }

    private func element(_ index: Int, of array: ValueBytes) throws(DocumentError) -> ValueBytes {
        var elements = ElementWalk(array)
        guard index >= 0, index < elements.remaining else { return .none }
        for _ in 0..<index { try work.note(elements.next()?.count ?? 0) }
        return elements.next() ?? .none
    }

    private func contains(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let value = try operand(0, node, row)
        let source = operands[Int(node.firstOperand) + 1]
        let array = try evaluate(source, row)
        guard array.isArray else { throw wrongType(.contains, "an array as its second operand", array) }
        var elements = ElementWalk(array)
        if Self.hashedCounts.contains(elements.remaining), nodes[Int(source)].op == .constant, value.count > 0 {
            return single.bool(try set(source, array).contains(value))
        }
        while let element = elements.next() {
            try work.note(element.count)
            if value.count > 0, work.collation.equatesWithTimes(value, element) { return single.bool(true) }
        }
        return single.bool(false)
    }

    /// The sizes of constant arrays that `$in` searches with a hash table. That of a longer one could exceed the work memory.
    private static let hashedCounts: ClosedRange<Int> = 32...500_000

    private func set(_ node: Int32, _ array: ValueBytes) throws(DocumentError) -> MemberSet {
        if let set = sets[node] { return set }
        let set = try MemberSet(array, work)
        sets[node] = set
        return set
    }

    /// `[array, count]`, where a negative count takes the last ones, or `[array, position, count]`.
    private func slice(_ node: Node, _ array: ValueBytes, _ first: ValueBytes, _ row: ValueBytes) throws(DocumentError)
        -> ValueBytes
    {
        let count = ElementWalk(array).remaining
        let second = hasOperand(2, node) ? try operand(2, node, row) : first
        if second.isNullOrMissing { return single.null }
        guard let first = first.wholeNumber, let second = second.wholeNumber else {
            throw failure(.slice, "needs integers after the array")
        }
        let range: Range<Int>
        if node.operandCount == 2 {
            let taken = Int(min(Int64(count), first == .min ? .max : abs(first)))
            range = first < 0 ? count - taken..<count : 0..<taken
        } else {
            guard second > 0 else { throw failure(.slice, "needs a count above 0 after a position") }
            let start =
                first < 0 ? max(0, count - Int(min(Int64(count), first == .min ? .max : -first))) : Int(min(first, Int64(count)))
            range = start..<start + Int(min(Int64(count - start), second))
        }
        var elements = ElementWalk(array)
        for _ in 0..<range.lowerBound { try work.note(elements.next()?.count ?? 0) }
        let rest = elements.rest(of: array)
        for _ in range { try work.note(elements.next()?.count ?? 0) }
        return try arrayOf(ValueBytes(rebasing: rest.dropLast(elements.rest(of: array).count)), count: range.count)
    }

    private func concatArrays(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let begin = parts.count
        defer { parts.removeLast(parts.count - begin) }
        var count = 0
        for index in 0..<Int(node.operandCount) {
            let array = try operand(index, node, row)
            if array.isNullOrMissing { return single.null }
            guard array.isArray else { throw wrongType(.concatArrays, "arrays", array) }
            let elements = ElementWalk(array)
            if elements.remaining > 0 { parts.append(elements.rest(of: array)) }
            count += elements.remaining
        }
        return try join(from: begin, tag: 0x90, count: count)
    }

    /// `$filter` and `$map`: operand 1 is evaluated for each element, which is the value of the node's variable meanwhile.
    func eachElement(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let array = try operand(0, node, row)
        if array.isNullOrMissing { return single.null }
        guard array.isArray else { throw wrongType(node.op, "an array as 'input'", array) }
        if array.isEmptyArray { return array }
        var limit = Int64.max
        if node.op == .filter, hasOperand(2, node) {
            let value = try operand(2, node, row)
            if !value.isNullOrMissing {
                guard let count = value.wholeNumber, count > 0 else { throw failure(.filter, "needs a 'limit' above 0") }
                limit = count
            }
        }
        let begin = stack.byteCount
        defer { popStack(to: begin) }
        var count = 0
        var elements = ElementWalk(array)
        let length: Int = elements.remaining
        while count < limit, let element = elements.next() {
            try enter(element, at: length - elements.remaining - 1, node)
            let value = try operand(1, node, row)
            if node.op == .filter, !value.isTrue { continue }
            try push(node.op == .filter ? element : value.count > 0 ? value : single.null, from: begin)
            count += 1
        }
        return try arrayOfStack(from: begin, count: count)
    }

    /// `[start, end]` or `[start, end, step]`, of 32 bits each.
    func range(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        func bound(_ index: Int) throws(DocumentError) -> Int {
            guard let number = try operand(index, node, row).wholeNumber.flatMap({ Int32(exactly: $0) }) else {
                throw failure(.range, "needs integers of at most 32 bits")
            }
            return Int(number)
        }
        let (start, end, step): (Int, Int, Int) = (try bound(0), try bound(1), hasOperand(2, node) ? try bound(2) : 1)
        guard step != 0 else { throw failure(.range, "needs a step other than 0") }
        let count: Int = max(0, (end - start + step - step.signum()) / step)
        // No element takes more than five bytes.
        let memory = try scratch.allocate(5 + 5 * count)
        var byteCount: Int = ContainerHeader.write(0x90, count, to: memory)
        for index in 0..<count {
            try work.note()
            byteCount += UpdateNumber.integer(Int128(start + index * step)).write(to: memory + byteCount)
        }
        return ValueBytes(start: memory, count: byteCount)
    }

    /// The operands are `count` arrays and, if the longest one decides the length, a default for each.
    func zipArrays(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let (begin, width): (Int, Int) = (parts.count, Int(node.count))
        defer { parts.removeLast(parts.count - begin) }
        var (shortest, longest): (Int, Int) = (.max, 0)
        // `parts` holds the remaining elements of each array, and then the defaults.
        for index in 0..<width {
            let array = try operand(index, node, row)
            if array.isNullOrMissing { return single.null }
            guard array.isArray else { throw wrongType(.zip, "arrays as 'inputs'", array) }
            let elements = ElementWalk(array)
            (shortest, longest) = (min(shortest, elements.remaining), max(longest, elements.remaining))
            parts.append(elements.rest(of: array))
        }
        let count: Int = node.operandCount > width ? longest : shortest
        for index in width..<Int(node.operandCount) where shortest < longest {
            let value = try operand(index, node, row)
            parts.append(value.count > 0 ? value : single.null)
        }
        let start: Int = stack.byteCount
        defer { popStack(to: start) }
        for _ in 0..<count {
            try reserveStack(0, from: start)
            stack.output.writeArrayHeader(width)
            for place in begin..<begin + width {
                var reader = MessagePackReader(parts[place])
                let element: ValueBytes = (try? reader.readRawValue()) ?? parts[place + width]
                parts[place] = ValueBytes(rebasing: parts[place][reader.position...])
                try work.note(element.count)
                try push(element, from: start)
            }
        }
        return try arrayOfStack(from: start, count: count)
    }
}
