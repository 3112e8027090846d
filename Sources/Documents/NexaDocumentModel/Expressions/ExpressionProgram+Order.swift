import NexaWire

/// Operators that reorder the elements of an array, or select some by their order. Sorts are stable.
extension ExpressionProgram {
    struct Item {
        var value: ValueBytes
        /// What it is sorted by first.
        var key: ValueBytes
        /// The operand that it comes from.
        var source: Int = 0
    }

    func addItems(of array: ValueBytes, source: Int = 0, where isWanted: (ValueBytes) -> Bool = { _ in true })
        throws(DocumentError)
    {
        var elements = ElementWalk(array)
        while let element = elements.next() {
            try work.note(element.count)
            if isWanted(element) { try items.append(Item(value: element, key: element, source: source)) }
        }
    }

    /// If the keys have server times and times of another form, makes timestamps of all times.
    private func unifyTimeKeys() throws(DocumentError) {
        guard let time: ValueBytes = items.elements.first(where: { $0.key.serverTime != nil })?.key,
            items.elements.contains(where: { !($0.key.count == time.count && $0.key.hasServerTimeShape) && $0.key.date != nil })
        else { return }
        for index in 0..<items.count {
            guard let instant: Timestamp = items.elements[index].key.date else { continue }
            let key: ValueBytes = instant.value(in: try scratch.allocate(Timestamp.valueByteCount))
            items.elements[index].key = key
        }
    }

    /// Sorts by whole values; `direction` is 1 or -1.
    func sortItems(direction: Int32 = 1) throws(DocumentError) {
        let work: WorkClock = work
        try unifyTimeKeys()
        try items.elements.sortStably { left, right throws(DocumentError) in
            try work.note(left.key.count)
            return work.collation.compare(left.key, right.key).signum() == -direction
        }
    }

    private func sortItems(by node: Node) throws(DocumentError) {
        guard node.first >= 0 else { return try sortItems(direction: node.count) }
        let (keys, work, null): ([SortSpec.Key], WorkClock, ValueBytes) = (orders[Int(node.first)].keys, work, single.null)
        for index in 0..<items.count {
            let value: ValueBytes = items.elements[index].value
            try work.note(value.count)
            items.elements[index].key = Self.sortValue(at: keys[0].path, in: value) ?? null
        }
        try unifyTimeKeys()
        try items.elements.sortStably { left, right throws(DocumentError) in
            try work.note(left.value.count + right.value.count)
            var (order, index): (Int32, Int) = (work.collation.compare(left.key, right.key), 0)
            while order == 0, index + 1 < keys.count {
                index += 1
                let path: FieldPath = keys[index].path
                order = work.collation.compareWithTimes(
                    Self.sortValue(at: path, in: left.value) ?? null, Self.sortValue(at: path, in: right.value) ?? null)
            }
            return keys[index].isDescending ? order > 0 : order < 0
        }
    }

    /// Unlike in `$sort`, an array is one value, which a path enters only by an index.
    private static func sortValue(at path: FieldPath, in element: ValueBytes) -> ValueBytes? {
        guard element.isMap else { return nil }
        var value: ValueBytes = element
        path.text.withUnsafeBytes { text in
            for segment in 0..<path.segmentCount {
                let name = UnsafeRawBufferPointer(rebasing: text[path.segmentRange(segment)])
                guard value.isArray, let index = UInt32(name.text) else {
                    value = field(value, name)
                    continue
                }
                var elements = ElementWalk(value)
                for _ in 0..<min(Int(index), elements.remaining) { _ = elements.next() }
                value = elements.next() ?? .none
            }
        }
        return value.count > 0 ? value : nil
    }

    func arrayOfItems(_ range: Range<Int>) throws(DocumentError) -> ValueBytes {
        let memory = try scratch.allocate(items.elements[range].reduce(5) { $0 + $1.value.count })
        var byteCount: Int = ContainerHeader.write(0x90, range.count, to: memory)
        for item in items.elements[range] {
            try work.note(item.value.count)
            (memory + byteCount).copyMemory(from: item.value.baseAddress!, byteCount: item.value.count)
            byteCount += item.value.count
        }
        return ValueBytes(start: memory, count: byteCount)
    }

    /// `$reverseArray`, `$sortArray`, `$top` and `$bottom`.
    func reorder(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let array = try operand(0, node, row)
        if array.isNullOrMissing { return single.null }
        guard array.isArray else { throw wrongType(node.op, "an array", array) }
        defer { items.removeAll() }
        try addItems(of: array)
        if node.op == .reverseArray { items.elements.reverse() } else { try sortItems(by: node) }
        if node.op == .top { return items.elements.first?.value ?? single.null }
        if node.op == .bottom { return items.elements.last?.value ?? single.null }
        return try arrayOfItems(0..<items.count)
    }

    /// The operators with `n`.
    func select(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let (array, limit): (ValueBytes, ValueBytes) = (try operand(0, node, row), try operand(1, node, row))
        let isSorted: Bool = node.op == .topN || node.op == .bottomN
        if isSorted, array.isNullOrMissing || limit.isNullOrMissing { return single.null }
        guard let wanted = limit.wholeNumber, wanted >= (isSorted ? 0 : 1) else {
            throw failure(node.op, "needs a positive integer as 'n'")
        }
        guard array.isArray else { throw wrongType(node.op, "an array as 'input'", array) }
        defer { items.removeAll() }
        let isExtreme: Bool = node.op == .minN || node.op == .maxN
        try addItems(of: array) { !isExtreme || !$0.isNullOrMissing }
        if isExtreme { try sortItems(direction: node.op == .minN ? 1 : -1) }
        if isSorted { try sortItems(by: node) }
        let count: Int = min(Int(wanted), items.count)
        return try arrayOfItems(node.op == .lastN || node.op == .bottomN ? items.count - count..<items.count : 0..<count)
    }

    /// `$median` and `$percentile` of the numbers in an array, or of one number. Operand 1 is the array of shares.
    func percentiles(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let input = try operand(0, node, row)
        var shares = ElementWalk(try operand(1, node, row))
        let (count, start): (Int, Int) = (shares.remaining, stack.byteCount)
        defer {
            items.removeAll()
            popStack(to: start)
        }
        try addItems(of: input.isArray || input.count == 0 ? input : try arrayOf(input, count: 1)) {
            UpdateNumber($0)?.asDouble.isNaN == false
        }
        try sortItems()
        while let share = shares.next().flatMap({ UpdateNumber($0) })?.asDouble {
            try reserveStack(0, from: start)
            let rank: Int = AccumulatorState.rank(ofShare: share, among: items.count)
            if items.count == 0 {
                stack.output.writeNil()
            } else {
                stack.output.writeDouble(UpdateNumber(items.elements[rank].value)!.asDouble)
            }
        }
        return node.op == .median ? try valueOfStack(from: start) : try arrayOfStack(from: start, count: count)
    }

    /// The entry of a row in a `Selection`. Operand 0 is the output.
    func ranked(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let output = try operand(0, node, row)
        let (begin, keys): (Int, [SortSpec.Key]) = (parts.count, orders[Int(node.first)].keys)
        defer { parts.removeLast(parts.count - begin) }
        try work.note(row.count)
        for index in keys.indices {
            switch keys[index].path.sortValue(in: row, descending: keys[index].isDescending, collation: work.collation) {
            case .emptyArray: parts.append(single.emptyArray)
            case .missing:
                parts.append(single[0x91])
                parts.append(single.null)
            case .value(let value):
                parts.append(single[0x91])
                parts.append(value)
            }
        }
        parts.append(output.count > 0 ? output : single.null)
        return try join(from: begin, tag: 0x90, count: keys.count + 1)
    }
}
