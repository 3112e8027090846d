import NexaWire

/// Makes the new document from the bytes of the old one. These are read once, and only along the paths of the program: what lies
/// between them is copied as bytes, and nothing is decoded into a tree.
extension UpdateProgram {
    /// The limit of `steps`: thousands of paths for each of a million elements would hold the document's latch for minutes.
    private static let stepCountMax = 20_000_000
    /// The limit of `patternWork`: the worst patterns take half a second for this much.
    private static let patternWorkMax = 1 << 26

    enum Change {
        /// Nothing was written: the value stays, or stays absent.
        case kept
        /// The new value stands at the end of `output`.
        case written
        /// The field is removed.
        case removed
    }

    /// Lists the fields of the new document in `splice`, and the changed ones in `note`. `stored` nil: the document does not
    /// exist yet.
    mutating func apply(
        to stored: DocumentView?, isNew: Bool, at microseconds: Int64, splice: inout DocumentSplice,
        note: inout ContiguousArray<UInt8>
    ) throws(DocumentError) {
        if isNew, insertsOtherID {
            throw DocumentError(
                .badUpdate, "$setOnInsert of '_id' must equal the key or the '_id' of the filter",
                details: [.init("operator", "$setOnInsert"), .init("path", "_id")])
        }
        self.microseconds = microseconds
        isInsert = isNew
        revision = isNew ? nil : stored?.revision
        steps = 0
        patternWork = 0
        flags = stored?.flags ?? []
        output.removeAll(keepingCapacity: output.capacityByteCount <= 1 << 20)
        outputByteCountMax = (stored?.bytes.count ?? 0) + sourceByteCount + 1024
        try budget.reserve(.document, outputByteCountMax)
        output.reserve(outputByteCountMax)
        removedNames.removeAll(keepingCapacity: true)
        truncatedArrays.removeAll(keepingCapacity: true)
        note.removeAll(keepingCapacity: true)
        if !renames.isEmpty { try findMoved(in: stored) }
        var walk: FieldWalk?
        if let stored {
            walk = FieldWalk(stored.bytes)
            // The server's own three come first.
            guard walk?.next() == true, walk?.next() == true, walk?.next() == true else { throw StoredLayout.damage(stored) }
        }
        let count = try writeFields(of: 0, stored?.bytes ?? .none, &walk, note: &note)
        if let stored, walk?.isWhole != true { throw StoredLayout.damage(stored) }
        if !removedNames.isEmpty || !truncatedArrays.isEmpty {
            ChangeNote.markRemoved(removedNames, truncatedArrays, fieldCount: count, in: &note)
        }
        try budget.reserve(.document, output.byteCount)
        splice.begin()
        splice.append(output.bytes, fieldCount: count)
    }

    // MARK: Maps

    /// Appends the entries of `map` that `walk` has not visited, with the changes that the program has for `node`, and answers
    /// their number.
    private mutating func writeFields(
        of node: Int, _ map: UnsafeRawBufferPointer, _ walk: inout FieldWalk?, note: inout ContiguousArray<UInt8>
    ) throws(DocumentError) -> Int {
        visits += 1
        let visit = visits
        steps += Int(nodes[node].childCount)
        var count = 0
        if var entries = walk {
            var keptStart = entries.position
            try budget.spend(entries.fieldCount >> 2 + Int(nodes[node].childCount))
            while entries.next() {
                guard let child = child(of: node, named: entries.name) else {
                    count += 1
                    continue
                }
                nodes[child].visit = visit
                let mark = output.byteCount
                output.append(UnsafeRawBufferPointer(rebasing: map[keptStart..<entries.valueStart]))
                let before = (values: changedValueCount, arrays: truncatedArrays.count)
                let change = try change(child, entries.value)
                switch change {
                case .kept:
                    output.truncate(to: mark)
                    count += 1
                    continue
                case .written: count += 1
                case .removed: output.truncate(to: mark + entries.entryStart - keptStart)
                }
                if node == 0 {
                    if case .written = change {
                        try checkVector(child, entries.value, from: mark + entries.valueStart - keptStart)
                    }
                    let arrayCount = truncatedArrays.count - before.arrays
                    if arrayCount == 0 || arrayCount != changedValueCount - before.values {
                        truncatedArrays.removeLast(arrayCount)
                        noteField(entries.name, place: count - 1, change, &note)
                    }
                }
                keptStart = entries.position
            }
            output.append(UnsafeRawBufferPointer(rebasing: map[keptStart..<entries.position]))
            walk = entries
        }
        var child = nodes[node].firstChild
        while child >= 0 {
            let index = Int(child)
            child = nodes[index].nextSibling
            if nodes[index].visit == visit || !creates(index) { continue }
            if node == 0, try echoesRevision(index) { continue }
            if isPattern(index) { throw missingArray(anyLeaf(of: index), map) }
            let mark = output.byteCount
            output.writeString(bytes: nodes[index].name)
            let valueStart = output.byteCount
            guard case .written = try change(index, .none) else {
                output.truncate(to: mark)
                continue
            }
            if node == 0 {
                try checkVector(index, .none, from: valueStart)
                noteField(nodes[index].name, place: count, .written, &note)
            }
            count += 1
        }
        return count
    }

    /// Whether a top-level field that the document lacks is its computed `_rev`, written back.
    /// Throws for a stale one.
    private func echoesRevision(_ node: Int) throws(DocumentError) -> Bool {
        guard nodes[node].operation == .set, let revision, ComputedFields(path: nodes[node].name) == .revision else {
            return false
        }
        var reader = MessagePackReader(nodes[node].operand)
        guard let given: UInt64 = try? reader.readUInt64() else { return false }
        try ComputedFields.check(revision: given, current: revision)
        return true
    }

    /// Notes a change of a top-level field: in the document's flags, and for readers of the log.
    private mutating func noteField(
        _ name: UnsafeRawBufferPointer, place: Int, _ change: Change, _ note: inout ContiguousArray<UInt8>
    ) {
        var flag: DocumentFlags = []
        if areEqual(name, Self.idName) { flag = .ownID }
        if areEqual(name, Self.vectorName) { flag = .vector }
        if case .removed = change {
            flags.subtract(flag)
            removedNames.append(name)
        } else {
            flags.formUnion(flag)
            ChangeNote.mark(place, in: &note)
        }
    }

    /// The vector that a request sets as a whole: it may declare the dimensions of the collection. See `checkVector` for other
    /// changes.
    var newVector: UnsafeRawBufferPointer {
        guard let node = child(of: 0, named: Self.vectorName), setsWhole(node) else { return .none }
        return nodes[node].operand
    }

    private func setsWhole(_ node: Int) -> Bool { nodes[node].operation == .set || nodes[node].operation == .setOnInsert }

    /// Refuses a change that makes a vector, or changes its dimensions, in another way than by setting it: it was not compared
    /// with the dimensions of the collection. The new value stands in `output` from `start` on.
    private func checkVector(_ node: Int, _ old: UnsafeRawBufferPointer, from start: Int) throws(DocumentError) {
        guard areEqual(nodes[node].name, Self.vectorName), !setsWhole(node) else { return }
        let buffer = VectorBuffer()
        let new = VectorField.judge(UnsafeRawBufferPointer(rebasing: output.bytes[start...]), buffer)
        if new == .notAVector || new == .malformed || new == VectorField.judge(old, buffer) { return }
        let leaf = anyLeaf(of: node)
        throw (nodes[leaf].operation ?? .set).refusal(
            nodes[leaf].path, "only $set can create a vector or change its dimensions")
    }

    private static var idName: UnsafeRawBufferPointer { bytes("id") }
    private static var vectorName: UnsafeRawBufferPointer { bytes("vector") }
    private static func bytes(_ name: StaticString) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: name.utf8Start, count: name.utf8CodeUnitCount)
    }

    private mutating func writeMap(_ node: Int, _ map: UnsafeRawBufferPointer) throws(DocumentError) -> Change {
        var walk = FieldWalk(map)
        let start = output.byteCount
        // A header for the fewest fields that can remain: it may have to grow, but never to shrink.
        let countMin = Swift.max(0, (walk?.fieldCount ?? 0) - Int(nodes[node].childCount))
        output.writeMapHeader(countMin)
        let headerByteCount = output.byteCount - start
        var note: ContiguousArray<UInt8> = []
        let count = try writeFields(of: node, map, &walk, note: &note)
        let gap = StoredLayout.mapHeaderByteCount(count) - headerByteCount
        if gap > 0 { output.insertGap(gap, at: start) }
        switch StoredLayout.mapHeaderByteCount(count) {
        case 1: output.storeBE(0x80 | UInt8(count), at: start)
        case 3:
            output.storeBE(UInt8(0xDE), at: start)
            output.storeBE(UInt16(count), at: start + 1)
        default:
            output.storeBE(UInt8(0xDF), at: start)
            output.storeBE(UInt32(count), at: start + 1)
        }
        return .written
    }

    // MARK: Values

    /// Refuses regular expressions that would occupy the thread for long; `size` is the number of their instructions.
    mutating func payForPatterns(_ size: Int, _ array: UnsafeRawBufferPointer, _ node: Int) throws(DocumentError) {
        patternWork += size * array.count
        guard patternWork <= Self.patternWorkMax else {
            let leaf = anyLeaf(of: node)
            throw (nodes[leaf].operation ?? .set).refusal(
                nodes[leaf].path, "an array of \(array.count) bytes is too large for these patterns of '$regex'")
        }
        try budget.spend(patternSize: size, byteCount: array.count)
    }

    /// Changes one value as the program has it for `node`; `old` has no bytes where there is none.
    mutating func change(_ node: Int, _ old: UnsafeRawBufferPointer) throws(DocumentError) -> Change {
        guard output.byteCount <= DocumentSplice.documentByteCountMax else {
            throw DocumentError(
                .tooLarge, "The update makes the document larger than the limit of \(DocumentSplice.documentByteCountMax) bytes")
        }
        guard steps <= Self.stepCountMax else {
            let leaf = anyLeaf(of: node)
            throw (nodes[leaf].operation ?? .set).refusal(
                nodes[leaf].path, "the update has too many paths for a document with so many elements")
        }
        try budget.spend(1 + old.count >> 10 + nodes[node].operand.count >> 10)
        if let operation = nodes[node].operation {
            try reserveOutput(adding: old.count + nodes[node].operand.count)
            let change = try perform(operation, node, old)
            if case .kept = change {} else { changedValueCount += 1 }
            return change
        }
        switch MessagePackReader(old).nextKind {
        case nil, .map: return try writeMap(node, old)
        case .array: return try writeArray(node, old)
        default:
            if let leaf = creatingLeaf(of: node) { throw cannotCreate(leaf, in: old) }
            return .kept
        }
    }

    func cannotCreate(_ leaf: Int, in value: UnsafeRawBufferPointer) -> DocumentError {
        (nodes[leaf].operation ?? .set).refusal(
            nodes[leaf].path, "a parent field holds \(Self.kindName(value)), which has no fields")
    }

    /// Whether a node stands for elements of an array that are not named by their index.
    func isPattern(_ node: Int) -> Bool {
        switch nodes[node].step {
        case .everyElement, .matchingElements, .firstMatch: true
        case .name, .index: false
        }
    }

    private func missingArray(_ leaf: Int, _ value: UnsafeRawBufferPointer) -> DocumentError {
        (nodes[leaf].operation ?? .set).refusal(
            nodes[leaf].path,
            value.isEmpty ? "there is no array to change elements of" : "the field holds an object, not an array")
    }

    /// Whether the program creates a field below `node` where it is missing.
    func creates(_ node: Int) -> Bool { creatingLeaf(of: node) != nil }

    /// The first path that leads through a node.
    func anyLeaf(of node: Int) -> Int {
        var node = node
        while nodes[node].operation == nil, nodes[node].firstChild >= 0 { node = Int(nodes[node].firstChild) }
        return node
    }

    /// The first path below `node` that creates a missing field.
    func creatingLeaf(of node: Int) -> Int? {
        switch nodes[node].operation {
        case .setOnInsert?: return isInsert ? node : nil
        case .moved?: return nodes[node].operand.isEmpty ? nil : node
        case let operation?: return operation.onlyRemoves ? nil : node
        case nil:
            var child = nodes[node].firstChild
            while child >= 0 {
                if let leaf = creatingLeaf(of: Int(child)) { return leaf }
                child = nodes[Int(child)].nextSibling
            }
            return nil
        }
    }

    static func kindName(_ value: UnsafeRawBufferPointer) -> String {
        switch MessagePackReader(value).nextKind {
        case .null: "null"
        case .bool: "a boolean"
        case .int, .float: "a number"
        case .string: "a string"
        case .binary: "bytes"
        case .array: "an array"
        case .map: "an object"
        default:
            switch TypedValue(value) {
            case .uuid: "a UUID"
            case .objectID: "an ObjectId"
            case .decimal: "a number"
            case .regex: "a regular expression"
            case nil: "a timestamp or other ext"
            }
        }
    }
}
