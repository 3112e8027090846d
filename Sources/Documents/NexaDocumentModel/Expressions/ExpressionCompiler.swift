import NexaWire

/// Turns the expressions of a pipeline into nodes of one program.
///
///     "$a.b"   "$$ROOT"   "$$this.a"   {"$add": ["$a", 1]}   {"x": "$a"}   ["$a", 2]   any other value: itself
///
/// An operator, an operand or a variable that is unknown makes the request an error: nothing is ignored.
package struct ExpressionCompiler {
    private static let segmentCountMax = 100

    let program: ExpressionProgram
    /// The stage that is being compiled, for messages.
    package var stage = 0
    /// The variables that are in scope at this point of the expression, and their numbers in the program.
    package var variables: [(name: String, number: Int32)] = []
    /// `$$NOW`, in microseconds since 1970.
    let now: Int64

    package init(_ program: ExpressionProgram, now: Int64) { (self.program, self.now) = (program, now) }

    /// Returns the number of the node.
    package mutating func compile(_ value: ValueBytes) throws(DocumentError) -> Int32 {
        try program.charge(0)
        var reader = MessagePackReader(value)
        switch reader.nextKind {
        case .string:
            guard let text = value.textBytes, text.first == UInt8(ascii: "$") else { return constant(value) }
            return try reference(UnsafeRawBufferPointer(rebasing: text[1...]))
        case .array:
            let count = (try? reader.readArrayHeader()) ?? 0
            if count > 16, try hasOnlyScalars(value) { return constant(value) }
            var operands: [Int32] = []
            for _ in 0..<count { operands.append(try compile(try part(&reader))) }
            return try folded(append(.init(op: .array), operands))
        case .map:
            guard var walk = FieldWalk(value), walk.next() else { return constant(value) }
            guard walk.name.first == UInt8(ascii: "$") else { return try object(value) }
            guard walk.fieldCount == 1 else { throw refuse(walk.name.text, "must be the only field of its object") }
            return try operation(walk.name.text, walk.value)
        default: return constant(value)
        }
    }

    /// Whether each element stands for itself, so that the array needs no node for each.
    private func hasOnlyScalars(_ array: ValueBytes) throws(DocumentError) -> Bool {
        var elements = ElementWalk(array)
        while let element = elements.next() {
            try program.work.note()
            if element.isMap || element.isArray || element.textBytes?.first == UInt8(ascii: "$") { return false }
        }
        return true
    }

    /// Compiles the key of a group. A missing key counts as null, and so does the value in a map of
    /// one field. A map of several fields omits those that are missing.
    package mutating func compileGroupKey(_ value: ValueBytes) throws(DocumentError) -> Int32 {
        guard FieldWalk(value)?.fieldCount == 1, isMapOfNames(value) else { return try compile(value) }
        return try object(value, missingIsNull: true)
    }

    /// Adds a variable that a stage sets, and returns its number and the node that reads it.
    package mutating func stageVariable() -> (number: Int, node: Int32) {
        let number = program.variables.count
        program.variables.append(.none)
        return (number, append(.init(op: .variable, variable: Int32(number)), []))
    }

    // MARK: Nodes

    mutating func append(_ node: ExpressionProgram.Node, _ operands: [Int32]) -> Int32 {
        var node = node
        node.firstOperand = Int32(program.operands.count)
        node.operandCount = Int32(operands.count)
        for operand in operands { program.operands.append(operand) }
        program.nodes.append(node)
        return Int32(program.nodes.count - 1)
    }

    package mutating func append(_ op: ExpressionOperator, first: Int32 = 0, _ operands: [Int32]) -> Int32 {
        append(.init(op: op, first: first), operands)
    }

    package mutating func constant(_ value: ValueBytes) -> Int32 {
        let offset = program.pool.append(value)
        return append(.init(op: .constant, first: Int32(offset), count: Int32(value.count)), [])
    }

    /// Evaluates a list or map now if all its parts are constants, so that this is not repeated for every row.
    private mutating func folded(_ index: Int32) throws(DocumentError) -> Int32 {
        let node = program.nodes[Int(index)]
        for place in Int(node.firstOperand)..<Int(node.firstOperand + node.operandCount) {
            guard program.nodes[Int(program.operands[place])].op == .constant else { return index }
        }
        program.begin(stage: stage)
        return constant(try program.evaluate(index, .none))
    }

    private mutating func object(_ map: ValueBytes, missingIsNull: Bool = false) throws(DocumentError) -> Int32 {
        guard var walk = FieldWalk(map) else { return constant(map) }
        var names: ContiguousArray<ExpressionProgram.Name> = []
        var operands: [Int32] = []
        while walk.next() {
            guard walk.name.first != UInt8(ascii: "$"), !walk.name.contains(UInt8(ascii: ".")) else {
                throw refuse(walk.name.text, "is not a valid field name in an expression")
            }
            let name = UnsafeRawBufferPointer(start: walk.entry.baseAddress, count: walk.entry.count - walk.value.count)
            names.append(.init(offset: Int32(program.pool.append(name)), count: Int32(name.count)))
            let operand = try compile(walk.value)
            operands.append(missingIsNull ? append(.init(op: .ifNull), [operand, constant(program.single.null)]) : operand)
        }
        let first = Int32(program.names.count)
        for name in names { program.names.append(name) }
        return try folded(append(.init(op: .object, first: first), operands))
    }

    // MARK: Paths and variables

    /// Compiles a path or a variable. `text` is what follows the first `$`.
    private mutating func reference(_ text: UnsafeRawBufferPointer) throws(DocumentError) -> Int32 {
        guard text.first == UInt8(ascii: "$") else { return append(try path(text, .init(op: .path)), []) }
        let parts = text.dropFirst().split(separator: UInt8(ascii: "."), maxSplits: 1, omittingEmptySubsequences: false)
        let name = String(decoding: parts[0], as: UTF8.self)
        var node = ExpressionProgram.Node(op: .path)
        if let known = variables.last(where: { $0.name == name }) {
            node = .init(op: .variable, variable: known.number)
        } else if name == "NOW", parts.count == 1 {
            program.begin(stage: stage)
            return constant(try program.value(Timestamp(microseconds: now / 1000 * 1000)))
        } else if name == "REMOVE", parts.count == 1 {
            return constant(.none)
        } else if name != "ROOT" && name != "CURRENT" {
            throw refuse("$$" + name, "is not a defined variable")
        }
        if parts.count > 1 { node = try path(UnsafeRawBufferPointer(rebasing: parts[1]), node) }
        return append(node, [])
    }

    private mutating func path(
        _ text: UnsafeRawBufferPointer, _ node: ExpressionProgram.Node
    ) throws(DocumentError) -> ExpressionProgram.Node {
        let segments = text.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        guard segments.count <= Self.segmentCountMax, segments.allSatisfy({ !$0.isEmpty }) else {
            throw refuse("$" + text.text, "is not a valid path: it is empty, has an empty segment or has too many")
        }
        var node = node
        node.first = Int32(program.names.count)
        node.count = Int32(segments.count)
        for segment in segments {
            let offset = program.pool.append(UnsafeRawBufferPointer(rebasing: segment))
            program.names.append(.init(offset: Int32(offset), count: Int32(segment.count)))
        }
        return node
    }

    /// The node that reads a top-level field of any name.
    package mutating func field(named name: UnsafeRawBufferPointer) -> Int32 {
        program.names.append(.init(offset: Int32(program.pool.append(name)), count: Int32(name.count)))
        return append(.init(op: .path, first: Int32(program.names.count - 1), count: 1), [])
    }

    // MARK: Operators

    private mutating func operation(_ name: String, _ value: ValueBytes) throws(DocumentError) -> Int32 {
        if name == "$literal" { return constant(value) }
        guard let op = ExpressionOperator(rawValue: name), name.first == "$" else {
            throw refuse(name, name == "$meta" ? "is not known: after a search stage, the score is \"$_score\"" : "is not known")
        }
        if op == .choose { return try choose(value) }
        if op == .rand {
            guard FieldWalk(value)?.fieldCount == 0 || value.isEmptyArray else { throw refuse(name, "needs an empty object") }
            return append(.init(op: .rand), [])
        }
        if op == .getField, !isMapOfNames(value) {
            return append(.init(op: .getField), [try compile(value), append(.init(op: .path), [])])
        }
        if let (names, required) = op.operandNames, op.needsNames || isMapOfNames(value) {
            return try namedOperation(op, names, required, value)
        }
        var operands: [Int32] = []
        if value.isArray {
            var elements = ElementWalk(value)
            while let element = elements.next() { operands.append(try compile(element)) }
        } else {
            operands = [try compile(value)]
        }
        guard op.operandCounts.contains(operands.count) else {
            let (least, most) = (op.operandCounts.lowerBound, op.operandCounts.upperBound)
            let wanted = least == most ? "\(least)" : most == .max ? "\(least) or more" : "\(least) to \(most)"
            throw refuse(name, "takes \(wanted) operands, not \(operands.count)")
        }
        return append(.init(op: op), operands)
    }

    private func isMapOfNames(_ value: ValueBytes) -> Bool {
        guard var walk = FieldWalk(value), walk.next() else { return false }
        return walk.name.first != UInt8(ascii: "$")
    }

    /// The values of `map` under `names`, nil where it has none. Any other name in it makes the request an error.
    package func named(
        _ op: String, _ names: [StaticString], required: Int, _ map: ValueBytes
    ) throws(DocumentError) -> [ValueBytes?] {
        guard var walk = FieldWalk(map) else { throw refuse(op, "needs an object with '\(names[0])'") }
        var values = [ValueBytes?](repeating: nil, count: names.count)
        while walk.next() {
            guard let index = names.firstIndex(where: { walk.isNamed($0) }) else {
                throw refuse(op, "takes no '\(walk.name.text)'")
            }
            values[index] = walk.value
        }
        for index in 0..<required where values[index] == nil { throw refuse(op, "needs '\(names[index])'") }
        return values
    }

    private mutating func namedOperation(
        _ op: ExpressionOperator, _ names: [StaticString], _ required: Int, _ map: ValueBytes
    ) throws(DocumentError) -> Int32 {
        let values = try named(op.rawValue, names, required: required, map)
        // A match cannot be interrupted.
        if op == .regexMatch || op == .regexFind || op == .regexFindAll { try program.work.requirePool() }
        switch op {
        case .bind: return try bind(values[0]!, in: values[1]!)
        case .filter, .map, .reduce: return try loop(op, values)
        case .regexMatch: return try regexMatch(values)
        case .regexFind, .regexFindAll: return try regexFind(op, values)
        case .zip: return try zip(values)
        case .sortArray, .top, .topN, .bottom, .bottomN: return try sorting(op, values)
        case .median, .percentile:
            let shares = try shares(op.rawValue, op == .median ? nil : values[1], method: values[values.count - 1])
            let list: [UInt8] = MessagePackValue.array(shares.map { .double($0) }).encoded()
            return append(.init(op: op), [try compile(values[0]!), list.withUnsafeBytes { constant($0) }])
        case .dateFromParts:
            let isISO: Bool = values[3] != nil
            guard isISO || values[0] != nil, values[isISO ? 0..<3 : 3..<6].allSatisfy({ $0 == nil }) else {
                throw refuse(op.rawValue, "needs either 'year' with 'month' and 'day', or 'isoWeekYear' with its week and day")
            }
        default: break
        }
        var operands: [Int32] = []
        for value in values { operands.append(try compile(optional: value)) }
        return append(.init(op: op), operands)
    }

    /// -1 for an operand that is not given.
    package mutating func compile(optional value: ValueBytes?) throws(DocumentError) -> Int32 {
        guard let value else { return -1 }
        return try compile(value)
    }

    /// The pattern is a constant: it is compiled once.
    private mutating func regexMatch(_ values: [ValueBytes?]) throws(DocumentError) -> Int32 {
        let condition = OutputBytes()
        condition.writeMapHeader(values[2] == nil ? 1 : 2)
        for (name, value) in [("$regex", values[1]), ("$options", values[2])] {
            guard let value else { continue }
            let isString: Bool = value.textBytes != nil && value.textBytes?.first != UInt8(ascii: "$")
            guard isString || FilterCompiler.isRegex(value) else {
                throw refuse("$regexMatch", "needs string literals as 'regex' and 'options'")
            }
            condition.writeString(name)
            condition.append(value)
        }
        let input = try compile(values[0]!)
        let path: StaticString = "input"
        do throws(DocumentError) {
            let name = UnsafeRawBufferPointer(start: path.utf8Start, count: path.utf8CodeUnitCount)
            let filter = try withExtendedLifetime(condition) { () throws(DocumentError) in
                try CompiledFilter.compile(condition: condition.bytes, path: name)
            }
            try program.charge(filter.byteCount)
            program.patterns.append(filter)
        } catch {
            throw PipelineError.located(error, stage: stage)
        }
        return append(.init(op: .regexMatch, first: Int32(program.patterns.count - 1)), [input])
    }

    private mutating func choose(_ map: ValueBytes) throws(DocumentError) -> Int32 {
        let values = try named("$switch", ["branches", "default"], required: 1, map)
        var branches = ElementWalk(values[0]!)
        guard branches.remaining > 0 else { throw refuse("$switch", "needs an array of at least one branch") }
        var operands: [Int32] = []
        while let branch = branches.next() {
            for value in try named("$switch", ["case", "then"], required: 2, branch) { operands.append(try compile(value!)) }
        }
        operands.append(try compile(optional: values[1]))
        return append(.init(op: .choose), operands)
    }

    private func part(_ reader: inout MessagePackReader) throws(DocumentError) -> ValueBytes {
        guard let value = try? reader.readRawValue() else { throw refuse("an expression", "is truncated") }
        return value
    }

    func refuse(_ name: String, _ what: String) -> DocumentError { PipelineError.refuse(stage: stage, name, what) }
}
