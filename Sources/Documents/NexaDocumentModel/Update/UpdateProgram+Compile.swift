import CSupport
import NexaWire

/// Compiles an update. Errors that do not depend on the document are thrown here.
extension UpdateProgram {
    /// A stored document is nested less deep than a payload, because it has to fit into one.
    static let documentDepthMax = nestingDepthMax - 1

    /// Compiles the map `updates`, whose keys are operators, for the document of `key`. See `UpdateFields.load` for the rest.
    mutating func compile(
        _ updates: UnsafeRawBufferPointer, key: UnsafeRawBufferPointer, filter: UnsafeRawBufferPointer
    ) throws(DocumentError) {
        removeAll()
        sourceByteCount = updates.count
        requestFilter = filter
        defer { requestFilter = .none }
        guard var operators = FieldWalk(updates) else { throw UpdateFields.malformed }
        if let filters = findValue(Self.arrayFilters, in: updates) {
            try reserveProgram(adding: ElementCondition.byteCount(ofFilter: filters))
            try readElementFilters(filters)
        }
        while operators.next() {
            if operators.isNamed(Self.arrayFilters) { continue }
            guard let operation = UpdateOperator(operators.name) else { throw Self.unknown(operators.name) }
            guard var fields = FieldWalk(operators.value) else {
                throw DocumentError(
                    .badUpdate, "\(operation.name) takes an object of paths: {\"\(operation.name)\": {\"path\": ...}}",
                    details: [.init("operator", .string("\(operation.name)"))])
            }
            while fields.next() {
                if try isOwnField(operation, fields.name, fields.value, key) { continue }
                try add(operation, at: fields.name, fields.value)
            }
        }
        guard operators.isWhole else { throw UpdateFields.malformed }
        if let unused = elementFilters.first(where: { !$0.isUsed }) {
            throw Self.badArrayFilters("no path of the update has $[\(unused.name.text)]")
        }
    }

    /// Compiles the fields of an update without operators as `$set`. A name is a path if `isPath`.
    mutating func compile(
        _ fields: ContiguousArray<UpdateFields.Field>, filter: UnsafeRawBufferPointer,
        isPath: (UnsafeRawBufferPointer) -> Bool
    ) throws(DocumentError) {
        removeAll()
        sourceByteCount = fields.reduce(0) { $0 + $1.entry.count }
        requestFilter = filter
        defer { requestFilter = .none }
        for field in fields {
            if isPath(field.name) {
                try add(.set, at: field.name, field.value)
                continue
            }
            try reserveProgram()
            let node: Int = addChild(to: 0, field.name, .name)
            if nodes[node].childCount > 0 { throw conflict(.set, field.name, with: node) }
            (nodes[node].operation, nodes[node].path, nodes[node].operand) = (.set, field.name, field.value)
        }
    }

    private static func unknown(_ name: UnsafeRawBufferPointer) -> DocumentError {
        let text = UnsafeRawBufferPointer(rebasing: name.prefix(64)).text
        if name.first == UInt8(ascii: "$") {
            return DocumentError(
                .badUpdate, "There is no update operator '\(text)'", details: [.init("operator", .string(text))])
        }
        return DocumentError(
            .badUpdate, "'\(text)' is mixed with update operators: put fields to set in $set",
            details: [.init("path", .string(text))])
    }

    /// Whether `path` is one of the server's own fields, which are not among the paths of the program.
    private mutating func isOwnField(
        _ operation: UpdateOperator, _ path: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer,
        _ key: UnsafeRawBufferPointer
    ) throws(DocumentError) -> Bool {
        guard path.first == UInt8(ascii: "_"), operation == .set || operation == .setOnInsert else { return false }
        if Self.isNamed(path, "_id") {
            if operation == .set { try UpdateFields.checkID(value, key) }
            if !DocumentKey.isKey(key, of: value) { insertsOtherID = true }
            return true
        }
        return try takesTime(path, value, ifNew: operation == .setOnInsert)
    }

    /// Takes a top-level field if it is one of the server's times, and returns whether it is.
    mutating func takesTime(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, ifNew: Bool = false)
        throws(DocumentError) -> Bool
    {
        guard Self.isNamed(name, "_created_at") || Self.isNamed(name, "_updated_at") else { return false }
        if isVerbatim { throw StoredLayout.reservedName(name.text, .badUpdate) }
        if ifNew { return try insertedTimes.take(name, value, .badUpdate) }
        return try times.take(name, value, .badUpdate)
    }

    private static func isNamed(_ text: UnsafeRawBufferPointer, _ name: StaticString) -> Bool {
        areEqual(text, UnsafeRawBufferPointer(start: name.utf8Start, count: name.utf8CodeUnitCount))
    }

    // MARK: Operators

    private mutating func add(
        _ operation: UpdateOperator, at path: UnsafeRawBufferPointer, _ operand: UnsafeRawBufferPointer
    ) throws(DocumentError) {
        let (node, depth) = try addPath(path, operation)
        nodes[node].operand = operand
        switch operation {
        case .set, .setOnInsert, .min, .max:
            try checkDepth(operand, depth, operation, path)
        case .inc, .mul:
            guard UpdateNumber(operand) != nil else { throw operation.refusal(path, "the operand must be a number") }
        case .currentDate:
            guard Self.isDate(operand) else { throw operation.refusal(path, "the operand must be true or {\"$type\": \"date\"}") }
        case .rename:
            var reader = MessagePackReader(operand)
            guard let target = try? reader.readStringBytes() else {
                throw operation.refusal(path, "the operand must be the new path, a string")
            }
            for path in [path, target] where Self.hasPositionalSegment(path) {
                throw operation.refusal(path, "it cannot traverse arrays")
            }
            renames.append((node, try addPath(target, .moved).node))
        case .push, .addToSet:
            nodes[node].detail = additions.count
            var addition = try ArrayAddition(operand, operation, path)
            try reserveProgram(adding: 2 * MemoryLayout<ArrayAddition>.stride)
            var values = MessagePackReader(addition.body)
            for _ in 0..<addition.count {
                guard let value = try? values.readRawValue() else { throw UpdateFields.malformed }
                try budget.spend()
                try checkDepth(value, depth + 1, operation, path)
            }
            if operation == .addToSet {
                try reserveProgram(adding: ValueSet.byteCount(ofValues: addition.count))
                addition.distinct = try ValueSet(addition.values, collation, budget)
            }
            additions.append(addition)
        case .pull, .pullAll:
            nodes[node].detail = conditions.count
            try reserveProgram(adding: ElementCondition.byteCount(of: operand, operation))
            let condition: ElementCondition = try ElementCondition(operand, operation, path, collation, budget)
            try budget.spend(operand.count >> 3 + condition.patternSize)
            // Patterns cache states while they match.
            try reserveProgram(adding: condition.patternByteCount)
            conditions.append(condition)
        case .pop:
            var reader = MessagePackReader(operand)
            guard let end = try? reader.readInt64(), end == 1 || end == -1 else {
                throw operation.refusal(path, "the operand must be 1 (the last element) or -1 (the first)")
            }
        case .unset, .moved: break
        }
    }

    private static func isDate(_ operand: UnsafeRawBufferPointer) -> Bool {
        if operand.first == 0xC3 { return true }
        guard let walk = FieldWalk(operand), walk.fieldCount == 1, let type = findValue("$type", in: operand) else {
            return false
        }
        var reader = MessagePackReader(type)
        guard let name = try? reader.readStringBytes() else { return false }
        return isNamed(name, "date") || isNamed(name, "timestamp")
    }

    /// Refuses a value that would be nested too deep in a document, `depth` levels below its top.
    func checkDepth(
        _ value: UnsafeRawBufferPointer, _ depth: Int, _ operation: UpdateOperator, _ path: UnsafeRawBufferPointer
    ) throws(DocumentError) {
        switch MessagePackReader(value).nextKind {
        case .map, .array:
            if nexa_mp_check(value.baseAddress, value.count, UInt32(Swift.max(0, Self.documentDepthMax - depth)), 0) == 0 {
                throw operation.refusal(path, "the maximum nesting depth is \(Self.documentDepthMax)")
            }
        default: break
        }
    }

    // MARK: Paths

    /// Adds a path that ends in `operation`, and answers its last node and its number of segments.
    private mutating func addPath(
        _ path: UnsafeRawBufferPointer, _ operation: UpdateOperator
    ) throws(DocumentError) -> (node: Int, depth: Int) {
        var node = 0
        var depth = 0
        var start = 0
        while start <= path.count {
            var end = start
            while end < path.count, path[end] != UInt8(ascii: ".") { end += 1 }
            let name = UnsafeRawBufferPointer(rebasing: path[start..<end])
            if name.isEmpty { throw operation.refusal(path, "a path must be names separated by single dots") }
            if depth == 0 { try Self.checkFirst(name, operation, path) }
            try reserveProgram()
            node = addChild(
                to: node, name, try step(name, below: node, behind: path.prefix(Swift.max(0, start - 1)), operation, path))
            if nodes[node].operation != nil { throw conflict(operation, path, with: node) }
            depth += 1
            start = end + 1
        }
        guard depth < Self.documentDepthMax else {
            throw operation.refusal(path, "the maximum nesting depth is \(Self.documentDepthMax)")
        }
        if nodes[node].childCount > 0 { throw conflict(operation, path, with: node) }
        nodes[node].operation = operation
        nodes[node].path = path
        return (node, depth)
    }

    private static func hasPositionalSegment(_ path: UnsafeRawBufferPointer) -> Bool {
        path.split(separator: UInt8(ascii: ".")).contains(where: \.isOperatorName)
    }

    private static func checkFirst(
        _ name: UnsafeRawBufferPointer, _ operation: UpdateOperator, _ path: UnsafeRawBufferPointer
    ) throws(DocumentError) {
        guard name.first == UInt8(ascii: "_") else { return }
        if isNamed(name, "_id") { throw operation.refusal(path, "'_id' is immutable") }
        if isNamed(name, "_created_at") || isNamed(name, "_updated_at") {
            throw operation.refusal(path, "only $set and $setOnInsert can write this field, as a whole")
        }
    }

    private mutating func step(
        _ name: UnsafeRawBufferPointer, below parent: Int, behind front: Slice<UnsafeRawBufferPointer>,
        _ operation: UpdateOperator, _ path: UnsafeRawBufferPointer
    ) throws(DocumentError) -> Step {
        if name.isOperatorName || (front.isEmpty && name[0] == UInt8(ascii: "$")) {
            let isFirst = front.isEmpty
            if !isFirst, Self.isNamed(name, "$[]") { return .everyElement }
            if !isFirst, name.count > 3, name[1] == UInt8(ascii: "["), name[name.count - 1] == UInt8(ascii: "]") {
                let filterName = UnsafeRawBufferPointer(rebasing: name[2..<name.count - 1])
                guard let place = elementFilters.firstIndex(where: { areEqual($0.name, filterName) }) else {
                    throw operation.refusal(path, "'\(filterName.text)' is not defined in $arrayFilters")
                }
                elementFilters[place].isUsed = true
                return .matchingElements(place)
            }
            if !isFirst, Self.isNamed(name, "$") {
                if let known = child(of: parent, named: name) { return nodes[known].step }
                return try firstMatch(behind: UnsafeRawBufferPointer(rebasing: front), operation, path)
            }
            throw operation.refusal(path, "a name in a path must not begin with $")
        }
        guard name[0] >= UInt8(ascii: "0"), name[0] <= UInt8(ascii: "9"), name.count == 1 || name[0] != UInt8(ascii: "0"),
            name.count < 10
        else { return .name }
        var index: UInt32 = 0
        for byte in name {
            guard byte >= UInt8(ascii: "0"), byte <= UInt8(ascii: "9") else { return .name }
            index = index * 10 + UInt32(byte - UInt8(ascii: "0"))
        }
        return .index(index)
    }

    private mutating func firstMatch(
        behind front: UnsafeRawBufferPointer, _ operation: UpdateOperator, _ path: UnsafeRawBufferPointer
    ) throws(DocumentError) -> Step {
        if requestFilter.isEmpty {
            throw operation.refusal(
                path, "'$' needs a filter that finds the element: name its index, or write $[] or $[name]")
        }
        if Self.hasPositionalSegment(front) {
            throw operation.refusal(path, "'$' may appear once in a path, and not after $[] or $[name]")
        }
        guard let condition = try PositionalCondition(requestFilter, onElementsAt: front, collation) else {
            throw operation.refusal(path, "'$' needs a condition on the elements of '\(front.text)' in the filter")
        }
        positions.append(condition)
        return .firstMatch(positions.count - 1)
    }

    private func conflict(_ operation: UpdateOperator, _ path: UnsafeRawBufferPointer, with node: Int) -> DocumentError {
        var other = node
        while nodes[other].operation == nil, nodes[other].firstChild >= 0 { other = Int(nodes[other].firstChild) }
        let text = UnsafeRawBufferPointer(rebasing: nodes[other].path.prefix(256)).text
        return operation.refusal(path, "it conflicts with '\(text)' of the same update: each field is changed once")
    }
}
