import NexaBlockingClient
import NexaShell
import NexaWire

/// Statements with Extended JSON, without `--keep-types`.
extension ShellSession {
    mutating func warnOfLostTypes() {
        guard !hasWarnedOfTypes else { return }
        hasWarnedOfTypes = true
        Console.note(
            "warning: Extended JSON such as $oid is converted to a string or a double; "
                + "--keep-types keeps the types, as do ObjectId(), UUID() and NumberDecimal()")
    }

    /// A typed id is meant if its document exists. An index that was defined with the conversions
    /// before is not a conflict.
    mutating func run(_ first: ShellCommand, orConverted second: ShellCommand) throws -> Bool {
        if let (collection, key) = first.document {
            let fields: [MessagePackValue.Entry] = [.init("collection", .string(collection)), .init("key", key.value)]
            return try run(try reply(to: .read, payload(fields + readFields)).type == .success ? first : second)
        }
        do {
            return try run(first)
        } catch ClientError.refused(let refusal) where refusal.code == "CONFLICT" {
            return try run(second)
        }
    }
}
