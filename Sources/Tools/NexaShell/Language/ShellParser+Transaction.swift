import NexaWire

/// Parses `begin`, `commit` and `abort`. The messages of the same names are the same statements, so
/// the shell always knows whether a transaction is open.
extension ShellParser {
    mutating func transactionStatement(_ type: MessageType, at start: Int) throws(TextProblem) -> ShellCommand {
        let isReadOnly: Bool = type == .begin ? try takeReadOnly() : false
        let options: MessagePackValue = try payload()
        guard let entries = options.mapValue else { throw scanner.problem("the options must be an object", at: start) }
        switch type {
        case .begin:
            // The node rejects unknown fields of BEGIN.
            return .begin(isReadOnly ? .map(entries.filter { $0.key != "read_only" } + [.init("read_only", true)]) : options)
        case .commit:
            let known: [String] = ["durability", "op_id", "timeout_ms", "txn", "w", "wtimeout_ms"]
            try expectKnown(options, "option of commit", among: known, at: start)
            return .commit(options)
        default:
            try expectKnown(options, "option of abort", among: ["txn"], at: start)
            return .abort(options)
        }
    }

    /// Consumes `read only` if a word follows on this line.
    private mutating func takeReadOnly() throws(TextProblem) -> Bool {
        let before: Int = scanner.position
        scanner.skipSpace()
        let start: Int = scanner.position
        guard !scanner.bytes[before..<start].contains(10), let first = scanner.name() else {
            scanner.position = before
            return false
        }
        scanner.skipSpace()
        guard first.lowercased() == "read", scanner.name()?.lowercased() == "only" else {
            throw scanner.problem("expected 'begin' or 'begin read only'", at: start)
        }
        return true
    }
}
