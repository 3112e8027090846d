import NexaWire

/// Arrays as sets. The elements of all operands are sorted together, in O(n log n), and each run of equal ones is a member.
extension ExpressionProgram {
    /// A union and an intersection are in ascending order, a difference in that of its first operand.
    func combineSets(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let (begin, count): (Int, Int) = (parts.count, Int(node.operandCount))
        defer { parts.removeLast(parts.count - begin) }
        for index in 0..<count {
            let array = try operand(index, node, row)
            if array.isNullOrMissing { return single.null }
            // A difference is null if either operand is, whatever the other one is.
            guard array.isArray || node.op == .setDifference else { throw wrongType(node.op, "arrays", array) }
            parts.append(array)
        }
        defer { items.removeAll() }
        for index in 0..<count {
            let array: ValueBytes = parts[begin + index]
            guard array.isArray else { throw wrongType(node.op, "arrays", array) }
            try addItems(of: array, source: index)
        }
        try keepMembers { first, sourceCount in
            node.op == .setUnion || (node.op == .setIntersection ? sourceCount == count : sourceCount == 1 && first == 0)
        }
        if node.op == .setDifference { items.elements.sort { $0.value.baseAddress! < $1.value.baseAddress! } }
        return try arrayOfItems(0..<items.count)
    }

    /// `$setEquals` and `$setIsSubset`.
    func compareSets(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let left = try operand(0, node, row)
        guard left.isArray else { throw wrongType(node.op, "arrays", left) }
        for index in 1..<Int(node.operandCount) {
            let right = try operand(index, node, row)
            guard right.isArray else { throw wrongType(node.op, "arrays", right) }
            defer { items.removeAll() }
            try addItems(of: left, source: 0)
            try addItems(of: right, source: 1)
            try keepMembers { first, sourceCount in sourceCount == 1 && (first == 0 || node.op == .setEquals) }
            if items.count > 0 { return single.bool(false) }
        }
        return single.bool(true)
    }

    /// Leaves the first item of each member that is wanted, given the first operand that has it and the number of those that do.
    private func keepMembers(where isWanted: (_ first: Int, _ sourceCount: Int) -> Bool) throws(DocumentError) {
        try sortItems()
        var (start, keptCount): (Int, Int) = (0, 0)
        while start < items.count {
            let first: Item = items.elements[start]
            var sourceCount: Int = 1
            start += 1
            while start < items.count, work.collation.equates(first.key, items.elements[start].key) {
                try work.note(first.value.count)
                if items.elements[start].source != items.elements[start - 1].source { sourceCount += 1 }
                start += 1
            }
            try work.note(first.value.count)
            guard isWanted(first.source, sourceCount) else { continue }
            items.elements[keptCount] = first
            keptCount += 1
        }
        let droppedCount: Int = items.count - keptCount
        items.elements.removeLast(droppedCount)
    }

    /// `$anyElementTrue` and `$allElementsTrue`.
    func quantify(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let array = try operand(0, node, row)
        guard array.isArray else { throw wrongType(node.op, "an array", array) }
        let decisive: Bool = node.op == .anyElementTrue
        var elements = ElementWalk(array)
        while let element = elements.next() {
            try work.note(element.count)
            if element.isTrue == decisive { return single.bool(decisive) }
        }
        return single.bool(!decisive)
    }
}
