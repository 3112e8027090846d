import NexaBlockingClient
import NexaShell
import NexaWire

/// `show operations`, `show slow queries`, `show load` and `db.killOp(ID)`, on the node to which the
/// shell is connected.
extension ShellSession {
    func showOperations() throws -> Int {
        let response: MessagePackValue = try connection.usable().listOperations()
        let operations: [MessagePackValue] = response["operations"]?.arrayValue ?? []
        defer { OperationTable.noteTruncation(response) }
        guard results.isForPeople else { return try results.write { writer in for entry in operations { writer.add(entry) } } }
        for line in OperationTable.lines(response) { results.say(line) }
        return operations.count
    }

    func showSlowQueries() throws -> Int {
        let response: MessagePackValue = try connection.usable().slowQueries(limit: 20)
        let shapes: [MessagePackValue] = response["shapes"]?.arrayValue ?? []
        guard results.isForPeople else { return try results.write { writer in for shape in shapes { writer.add(shape) } } }
        for line in SlowQueryTable.shapes(response) { results.say(line) }
        return shapes.count
    }

    func showLoad() throws -> Int {
        let collections: [MessagePackValue] = try connection.usable().collectionLoad()["collections"]?.arrayValue ?? []
        return try results.write { writer in for collection in collections { writer.add(collection) } }
    }

    func killOperation(_ id: UInt64) throws -> Int {
        let node: ClientConnection = try connection.usable()
        guard try node.killOperation(id) else { throw Failure.notFound("no operation \(id) on \(node.endpoint)") }
        return try show(["killed": .bool(true)])
    }
}
