import NexaWire

/// Operators with operands that are not expressions: names of variables, patterns and sort orders.
extension ExpressionCompiler {
    // MARK: Variables

    /// `$let`. The operands are the values of its variables, which do not see each other, and then the body.
    mutating func bind(_ definitions: ValueBytes, in body: ValueBytes) throws(DocumentError) -> Int32 {
        guard var walk = FieldWalk(definitions) else { throw refuse("$let", "needs an object as 'vars'") }
        var names: [String] = []
        var operands: [Int32] = []
        while walk.next() {
            guard Self.isVariableName(walk.name) else { throw invalidName("$let", walk.name.text) }
            try program.charge(64 + walk.name.count)
            names.append(walk.name.text)
            operands.append(try compile(walk.value))
        }
        let first: Int32 = declare(names)
        defer { variables.removeLast(names.count) }
        operands.append(try compile(body))
        return append(.init(op: .bind, variable: first), operands)
    }

    /// `$filter`, `$map` and `$reduce`. The operands are the array, the body, and the limit or the initial value. The variables
    /// are the element, its index, and for `$reduce` the value so far.
    mutating func loop(_ op: ExpressionOperator, _ values: [ValueBytes?]) throws(DocumentError) -> Int32 {
        func name(_ given: ValueBytes?, or standard: String) throws(DocumentError) -> String {
            guard let given else { return standard }
            guard let text = given.textBytes, let first = text.first, first != UInt8(ascii: "$"),
                !text.contains(UInt8(ascii: "."))
            else { throw refuse(op.rawValue, "needs the name of a variable as 'as', 'arrayIndexAs' or 'valueAs'") }
            return text.text
        }
        var names: [String] = [try name(values[values.count - 2], or: "this"), try name(values[values.count - 1], or: "IDX")]
        if op == .reduce { names.append(try name(values[3], or: "value")) }
        guard Set(names).count == names.count else { throw refuse(op.rawValue, "needs different names for its variables") }
        let input: Int32 = try compile(values[0]!)
        let third: Int32 = op == .map ? -1 : try compile(optional: values[2])
        let (first, firstNode): (Int32, Int) = (declare(names), program.nodes.count)
        defer { variables.removeLast(names.count) }
        let body: Int32 = try compile(values[1]!)
        let readsIndex: Bool = (firstNode..<program.nodes.count).contains { program.nodes[$0].variable == first + 1 }
        return append(.init(op: op, count: readsIndex ? 1 : 0, variable: first), [input, body, third])
    }

    /// Brings variables into scope, and returns the first of their consecutive numbers.
    private mutating func declare(_ names: [String]) -> Int32 {
        let first = Int32(program.variables.count)
        for name in names {
            variables.append((name, Int32(program.variables.count)))
            program.variables.append(.none)
        }
        return first
    }

    private static func isVariableName(_ name: UnsafeRawBufferPointer) -> Bool {
        guard let first = name.first, first &- 0x61 < 26 || first >= 0x80 else { return false }
        return name.allSatisfy { ($0 | 0x20) &- 0x61 < 26 || $0 &- 0x30 < 10 || $0 == UInt8(ascii: "_") || $0 >= 0x80 }
    }

    private func invalidName(_ op: String, _ name: String) -> DocumentError {
        refuse(op, "needs names of letters, digits and '_' that begin with a lowercase letter, not '\(name.prefix(64))'")
    }

    // MARK: Constants

    /// The pattern is compiled once.
    mutating func regexFind(_ op: ExpressionOperator, _ values: [ValueBytes?]) throws(DocumentError) -> Int32 {
        var (source, letters) = (values[1]!.textBytes, (values[2] ?? program.single.emptyText).textBytes)
        if source?.first == UInt8(ascii: "$") { source = nil }
        if let own = values[1]!.regexParts {
            guard own.options.isEmpty || values[2] == nil else {
                throw refuse(op.rawValue, "takes no 'options' beside a regular expression that has options")
            }
            (source, letters) = (own.pattern, values[2] == nil ? own.options : letters)
        }
        guard let pattern = source, let options = letters, options.first != UInt8(ascii: "$") else {
            throw refuse(op.rawValue, "needs string literals as 'regex' and 'options'")
        }
        let input: Int32 = try compile(values[0]!)
        let finder: CapturingRegex
        do throws(CapturingRegex.Refusal) { finder = try CapturingRegex(pattern, options: options) } catch {
            throw refuse(op.rawValue, "has a bad pattern: \(error.cause)")
        }
        try program.charge(finder.byteCount)
        program.finders.append(finder)
        return append(.init(op: op, first: Int32(program.finders.count - 1)), [input])
    }

    mutating func zip(_ values: [ValueBytes?]) throws(DocumentError) -> Int32 {
        var (inputs, defaults) = (ElementWalk(values[0]!), ElementWalk(values[2] ?? .none))
        let count: Int = inputs.remaining
        guard count > 0 else { throw refuse("$zip", "needs an array of at least one expression as 'inputs'") }
        guard values[1] == nil || values[1]!.kind == .bool else { throw refuse("$zip", "needs a boolean as 'useLongestLength'") }
        let usesLongest: Bool = values[1]?.isTrue ?? false
        guard values[2]?.isArray ?? true, defaults.remaining == 0 || (usesLongest && defaults.remaining == count) else {
            throw refuse("$zip", "takes 'defaults' only with 'useLongestLength', as an array with one for each input")
        }
        var operands: [Int32] = []
        while let input = inputs.next() { operands.append(try compile(input)) }
        for _ in 0..<(usesLongest ? count : 0) { operands.append(try compile(optional: defaults.next())) }
        return append(.init(op: .zip, count: Int32(count)), operands)
    }

    /// An operator with `sortBy` as its last operand. To sort whole elements, `first` is -1 and `count` the direction.
    mutating func sorting(_ op: ExpressionOperator, _ values: [ValueBytes?]) throws(DocumentError) -> Int32 {
        let sortBy: ValueBytes = values[values.count - 1]!
        var node = ExpressionProgram.Node(op: op, first: -1)
        if sortBy.isMap {
            node.first = try order(op.rawValue, sortBy)
        } else {
            guard let direction = sortBy.wholeNumber, direction.magnitude == 1 else {
                throw refuse(op.rawValue, "needs 1, -1 or an object that maps fields to 1 or -1 as 'sortBy'")
            }
            node.count = Int32(direction)
        }
        return append(node, [try compile(values[0]!), values.count > 2 ? try compile(values[1]!) : -1])
    }

    /// Returns the index of the order in the program.
    package mutating func order(_ op: String, _ sortBy: ValueBytes) throws(DocumentError) -> Int32 {
        guard sortBy.isMap, let order = try? SortSpec(sortBy) else {
            throw refuse(op, "needs an object that maps 1 to \(SortSpec.keyCountMax) fields to 1 or -1 as 'sortBy'")
        }
        try program.charge(1024 + 8 * sortBy.count)
        program.orders.append(order)
        return Int32(program.orders.count - 1)
    }

    /// The `p` of `$percentile`; without one, that of `$median`.
    package func shares(_ op: String, _ list: ValueBytes?, method: ValueBytes?) throws(DocumentError) -> [Double] {
        guard method == nil || method!.textBytes?.text == "approximate" else {
            throw refuse(op, "takes the method 'approximate'")
        }
        guard let list else { return [0.5] }
        var elements = ElementWalk(list)
        let count: Int = elements.remaining
        try program.charge(64 * count)
        var shares: [Double] = []
        while let share = elements.next().flatMap({ UpdateNumber($0) })?.asDouble, (0...1).contains(share) {
            shares.append(share)
        }
        guard count > 0, shares.count == count else { throw refuse(op, "needs an array of numbers from 0 to 1 as 'p'") }
        return shares
    }
}
