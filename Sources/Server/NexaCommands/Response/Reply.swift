import NexaDocuments
import NexaSystem
import NexaWire

/// A response as a tree of values, for rare commands. It allocates, but needs no executor to build.
struct Reply {
    let value: MessagePackValue
    /// The position in the response's token.
    let lsn: LSN
    /// The response is sent once this position is acknowledged; 0: at once.
    let hold: LSN
    private(set) var commitCount = 0

    init(_ value: MessagePackValue, at lsn: LSN, hold: LSN = 0) {
        self.value = value
        self.lsn = lsn
        self.hold = hold
    }

    /// The reply of a command that committed one batch.
    init(_ value: MessagePackValue, committedAt lsn: LSN) {
        self.init(value, at: lsn, hold: lsn)
        commitCount = 1
    }
}

extension RequestHandler {
    func respond(_ reply: Reply, _ call: Call, _ session: Session, _ output: OutputBytes) -> Outcome {
        let mark = begin(.success, call, lsn: reply.lsn, output)
        reply.value.encode(into: output)
        end(mark, session, output)
        return .responded(hold: reply.hold, commitCount: reply.commitCount)
    }
}

extension Collection {
    /// The first fields of most responses.
    var nameFields: [MessagePackValue.Entry] { [.init("database", .string(database)), .init("collection", .string(name))] }
}
