import NexaWire

/// Parses the arguments of a call.
extension ShellParser {
    /// The values of the arguments, and the offset of the opening parenthesis.
    struct Arguments {
        var values: [MessagePackValue] = []
        var offset: Int
        func value(_ index: Int) -> MessagePackValue? { values.indices.contains(index) ? values[index] : .none }
    }

    mutating func arguments() throws(TextProblem) -> Arguments {
        var arguments = Arguments(offset: scanner.position)
        try scanner.expect("(", "with the arguments")
        while !scanner.take(")") {
            arguments.values.append(try scanner.value())
            if scanner.take(")") { break }
            try scanner.expect(",", "or ')' in the arguments")
        }
        return arguments
    }

    /// Refuses arguments beyond the first `count`, which would have no effect.
    func expectAtMost(_ count: Int, _ arguments: Arguments, of method: String) throws(TextProblem) {
        guard arguments.values.count > count else { return }
        let allowed: String = count == 0 ? "no arguments" : count == 1 ? "at most 1 argument" : "at most \(count) arguments"
        throw scanner.problem("\(method) takes \(allowed), not \(arguments.values.count)", at: arguments.offset)
    }

    func value(_ arguments: Arguments, _ index: Int, _ what: String) throws(TextProblem) -> MessagePackValue {
        guard let value = arguments.value(index) else {
            throw scanner.problem("argument \(index + 1) is \(what)", at: arguments.offset)
        }
        return value
    }

    func text(_ arguments: Arguments, _ index: Int, _ what: String) throws(TextProblem) -> String {
        guard let text = arguments.value(index)?.stringValue else {
            throw scanner.problem("argument \(index + 1) is \(what), in quotes", at: arguments.offset)
        }
        return try notEmpty(text, what, at: arguments.offset)
    }

    /// Refuses an empty name or key: it must never stand for everything or for a default.
    func notEmpty(_ text: String, _ what: String, at offset: Int) throws(TextProblem) -> String {
        guard !text.isEmpty else { throw scanner.problem("\(what) is empty", at: offset) }
        return text
    }

    /// The last argument, which is a map of options; nil if there is none. Their names are not checked.
    func options(_ arguments: Arguments, _ index: Int) throws(TextProblem) -> MessagePackValue? {
        guard let options = arguments.value(index) else { return nil }
        guard options.mapValue != nil, arguments.values.count == index + 1 else {
            throw scanner.problem(
                "argument \(index + 1) is the last and holds options, as in {upsert: true}", at: arguments.offset)
        }
        return options
    }

    /// Refuses a name as the argument of a drop: the name of what is dropped comes before the call, so this argument would have
    /// no effect.
    func expectNoName(_ arguments: Arguments, _ call: String, _ what: String) throws(TextProblem) {
        guard arguments.values.allSatisfy({ $0.mapValue != nil }) else {
            throw scanner.problem("\(call) takes no name: it drops \(what)", at: arguments.offset)
        }
    }

    /// The key of one document: an id, or `{_id: id}` as in MongoDB's shell. Any other object is
    /// more likely a filter than an id, and is refused.
    func key(_ arguments: Arguments) throws(TextProblem) -> DocumentKey {
        if arguments.value(0)?.mapValue?.count == 1, let id = arguments.value(0)?["_id"], DocumentKey(id) != nil {
            return try key(id, "the _id of the document", arguments)
        }
        guard arguments.value(0)?.mapValue == nil else {
            throw scanner.problem(
                "argument 1 is the _id of one document, not a filter; write an id that is an object as {_id: {a: 1}}",
                at: arguments.offset)
        }
        return try key(arguments.value(0), "the _id of one document", arguments)
    }

    private func key(_ id: MessagePackValue?, _ what: String, _ arguments: Arguments) throws(TextProblem) -> DocumentKey {
        guard let key: DocumentKey = id.flatMap({ DocumentKey($0) }) else {
            throw scanner.problem("argument 1 is \(what), in quotes if it is a string", at: arguments.offset)
        }
        _ = try notEmpty(key.description, what, at: arguments.offset)
        return key
    }

    func number(_ arguments: Arguments) throws(TextProblem) -> Int64 {
        guard let number = arguments.value(0)?.intValue, number >= 0 else {
            throw scanner.problem("expected a number that is not negative", at: arguments.offset)
        }
        return number
    }
}
