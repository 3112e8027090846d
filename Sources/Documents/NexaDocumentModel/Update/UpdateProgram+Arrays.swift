import CSupport
import NexaWire

/// Changes of whole arrays (`$push` and its kind), and of single elements at paths like `a.0.b` and `a.$[].b`.
extension UpdateProgram {
    /// The most nulls that one path may put between the end of an array and the element that it sets.
    private static let paddingCountMax = 1_500_000
    /// The most elements of an array that `$push` sorts, cuts or inserts into, because it has to list them all.
    private static let rearrangedCountMax = 1_000_000

    mutating func changeArray(
        _ operation: UpdateOperator, _ node: Int, _ old: UnsafeRawBufferPointer
    ) throws(DocumentError) -> Change {
        if old.isEmpty && operation.onlyRemoves { return .kept }
        var reader = MessagePackReader(old)
        guard old.isEmpty || reader.nextKind == .array else {
            throw operation.refusal(nodes[node].path, "the field holds \(Self.kindName(old)), not an array")
        }
        let count = old.isEmpty ? 0 : (try? reader.readArrayHeader()) ?? 0
        let body = old.isEmpty ? old : UnsafeRawBufferPointer(rebasing: old[reader.position...])
        switch operation {
        case .push:
            let addition = additions[nodes[node].detail]
            if addition.onlyAppends {
                output.writeArrayHeader(count + addition.count)
                output.append(body)
                output.append(addition.body)
            } else {
                guard count <= Self.rearrangedCountMax else {
                    throw operation.refusal(
                        nodes[node].path, "an array of more than \(Self.rearrangedCountMax) elements can only be appended to")
                }
                // The list exists twice while values are inserted into it.
                try budget.reserve(.elements, 2 * (count + addition.count) * MemoryLayout<UnsafeRawBufferPointer>.stride)
                try budget.spend((count + addition.count) >> 3)
                let remaining = try push(addition, to: old)
                budget.free(.elements)
                if addition.onlySlices, remaining < count { noteTruncated(node, remaining) }
            }
        case .addToSet:
            guard let values = additions[nodes[node].detail].distinct else { preconditionFailure("the compiler makes the set") }
            var isThere = [Bool](repeating: false, count: values.places.count)
            for _ in 0..<count {
                guard let element = try? reader.readRawValue() else { break }
                try budget.spend(2)
                if let place = values.place(of: element) { isThere[place] = true }
            }
            var missing: [Int32] = isThere.indices.compactMap { isThere[$0] ? nil : values.places[$0] }
            if missing.isEmpty && !old.isEmpty { return .kept }
            try budget.sort(&missing, by: <)
            output.writeArrayHeader(count + missing.count)
            output.append(body)
            for place: Int32 in missing { output.append(values.values[Int(place)]) }
        case .pop:
            if count == 0 { return .kept }
            var operand = MessagePackReader(nodes[node].operand)
            let takesFirst = (try? operand.readInt64()) == -1
            var rest = reader
            for _ in 0..<(takesFirst ? 1 : count - 1) { try? rest.skipValue() }
            output.writeArrayHeader(count - 1)
            output.append(
                UnsafeRawBufferPointer(rebasing: takesFirst ? old[rest.position...] : old[reader.position..<rest.position]))
            if !takesFirst { noteTruncated(node, count - 1) }
        default:
            let condition = conditions[nodes[node].detail]
            try payForPatterns(condition.patternSize, old, node)
            let start = output.byteCount
            var remaining = 0
            var lastKept = -1
            let unitCount: Int = condition.unitCount
            for index in 0..<count {
                guard let element = try? reader.readRawValue() else { break }
                try budget.spend(unitCount)
                if condition.matches(element) { continue }
                output.append(element)
                remaining += 1
                lastKept = index
            }
            if remaining == count {
                output.truncate(to: start)
                return .kept
            }
            putArrayHeader(remaining, at: start)
            if lastKept == remaining - 1 { noteTruncated(node, remaining) }
        }
        return .written
    }

    /// Notes an array that only lost elements at its end. Where the path does not say which array it is, its whole field counts
    /// as changed.
    private mutating func noteTruncated(_ node: Int, _ newSize: Int) {
        let path = nodes[node].path
        if !path.contains(UInt8(ascii: "$")) { truncatedArrays.append(.init(path: path, newSize: newSize)) }
    }

    /// Puts the header in front of elements that stand at the end of `output`.
    private func putArrayHeader(_ count: Int, at start: Int) {
        let end = output.byteCount
        output.writeArrayHeader(count)
        let header = [UInt8](output.bytes[end...])
        output.truncate(to: end)
        output.insertGap(header.count, at: start)
        for (offset, byte) in header.enumerated() { output.storeBE(byte, at: start + offset) }
    }

    /// Writes the array with the added values, and answers its number of elements.
    private func push(_ addition: ArrayAddition, to old: UnsafeRawBufferPointer) throws(DocumentError) -> Int {
        var elements = ArrayAddition.elements(of: old) ?? []
        let position = addition.position ?? elements.count
        let place = position < 0 ? Swift.max(0, elements.count + position) : Swift.min(position, elements.count)
        elements.insert(contentsOf: addition.values, at: place)
        try addition.sort?.sort(&elements, collation, budget)
        var kept: ArraySlice<UnsafeRawBufferPointer> = elements[...]
        if let slice = addition.slice { kept = slice < 0 ? kept.suffix(slice == Int.min ? Int.max : -slice) : kept.prefix(slice) }
        output.writeArrayHeader(kept.count)
        for element: UnsafeRawBufferPointer in kept { output.append(element) }
        return kept.count
    }

    // MARK: Single elements

    mutating func writeArray(_ node: Int, _ old: UnsafeRawBufferPointer) throws(DocumentError) -> Change {
        var indexed: [(index: Int, child: Int)] = []
        var patterns: [Int] = []
        for child in children(of: node) {
            switch nodes[child].step {
            case .index(let index): indexed.append((Int(index), child))
            case .everyElement, .matchingElements: patterns.append(child)
            case .firstMatch(let place): indexed.append((try firstMatch(positions[place], child, in: old), child))
            case .name: if let leaf = creatingLeaf(of: child) { throw cannotCreate(leaf, in: old) }
            }
        }
        indexed.sort { $0.index < $1.index }
        var reader = MessagePackReader(old)
        let count = (try? reader.readArrayHeader()) ?? 0
        let added = try addedCount(indexed, beyond: count)
        steps += count * patterns.count
        var unitCount: Int = 1
        for pattern in patterns {
            guard case .matchingElements(let place) = nodes[pattern].step else { continue }
            unitCount += Int(elementFilters[place].filter.program.node_count)
            try payForPatterns(elementFilters[place].filter.patternSize, old, pattern)
        }
        try reserveOutput(adding: old.count + added)
        try budget.spend(Int(nodes[node].childCount) + added >> 6)
        output.writeArrayHeader(count + added)
        var next = 0
        for index in 0..<count {
            guard let element = try? reader.readRawValue() else { break }
            try budget.spend(unitCount)
            var changing: [Int] = []
            // At most two nodes name this element: one by its index, one by `$`.
            while next < indexed.count, indexed[next].index == index {
                changing.append(indexed[next].child)
                next += 1
            }
            for pattern in patterns where selects(pattern, element) { changing.append(pattern) }
            try writeElement(element, changing)
        }
        var length = count
        for (index, child) in indexed[next...] where creates(child) {
            for _ in length..<index { output.writeNil() }
            if case .written = try change(child, .none) {} else { output.writeNil() }
            length = index + 1
        }
        return .written
    }

    private mutating func firstMatch(
        _ condition: PositionalCondition, _ node: Int, in array: UnsafeRawBufferPointer
    ) throws(DocumentError) -> Int {
        try payForPatterns(condition.patternSize, array, node)
        guard let index = condition.firstMatch(in: array) else {
            let leaf = anyLeaf(of: node)
            throw (nodes[leaf].operation ?? .set).refusal(
                nodes[leaf].path, "no single element matches all conditions on the array: write them in $elemMatch")
        }
        return index
    }

    /// How many elements the array gains.
    private func addedCount(_ indexed: [(index: Int, child: Int)], beyond count: Int) throws(DocumentError) -> Int {
        guard let last = indexed.last(where: { $0.index >= count && creates($0.child) }) else { return 0 }
        guard last.index - count <= Self.paddingCountMax else {
            let leaf = anyLeaf(of: last.child)
            throw (nodes[leaf].operation ?? .set).refusal(
                nodes[leaf].path, "element \(last.index) is too far past the end of an array of \(count)")
        }
        return last.index + 1 - count
    }

    private func selects(_ pattern: Int, _ element: UnsafeRawBufferPointer) -> Bool {
        guard case .matchingElements(let place) = nodes[pattern].step else { return true }
        return elementFilters[place].filter.matchesElement(element)
    }

    /// Writes an element with the changes of several nodes, one after the other: no two of them may change the same field.
    private mutating func writeElement(_ element: UnsafeRawBufferPointer, _ changing: [Int]) throws(DocumentError) {
        guard let first = changing.first else { return output.append(element) }
        let start = output.byteCount
        try writeElement(element, first)
        for (place, node) in changing.enumerated().dropFirst() {
            for earlier in changing[..<place] { try checkDistinct(earlier, node) }
            let changed = [UInt8](output.bytes[start...])
            output.truncate(to: start)
            try changed.span.withUnsafeBytes { bytes throws(DocumentError) in try writeElement(bytes, node) }
        }
    }

    private mutating func writeElement(_ element: UnsafeRawBufferPointer, _ node: Int) throws(DocumentError) {
        switch try change(node, element) {
        case .kept: output.append(element)
        case .written: break
        // A removed element becomes null, so that the elements behind it keep their indexes.
        case .removed: output.writeNil()
        }
    }

    /// Refuses two nodes that may change the same field of an element which both stand for.
    private mutating func checkDistinct(_ left: Int, _ right: Int) throws(DocumentError) {
        let pair = UInt64(left) << 32 | UInt64(right)
        if distinctPairs.contains(pair) { return }
        if let leaf = overlap(left, right) {
            throw (nodes[leaf].operation ?? .set).refusal(
                nodes[leaf].path, "another path of the same update changes the same element")
        }
        distinctPairs.insert(pair)
    }

    /// A path below `right` that may change what one below `left` changes.
    private func overlap(_ left: Int, _ right: Int) -> Int? {
        if nodes[left].operation != nil || nodes[right].operation != nil { return anyLeaf(of: right) }
        let patterns = children(of: left).filter { isPattern($0) }
        for child in children(of: right) {
            let others =
                isPattern(child)
                ? children(of: left) : patterns + [self.child(of: left, named: nodes[child].name)].compactMap(\.self)
            for other in others {
                if let leaf = overlap(other, child) { return leaf }
            }
        }
        return nil
    }
}
