/// The per-request context of a command, besides the request's fields.

import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaWire

/// Lives for one execution. Commands that set a concern or wait take it `inout`.
struct Call {
    let type: MessageType
    let requestID: UInt32?
    /// The response carries a position token.
    var wantsToken: Bool
    /// The response carries the back-pressure flag.
    let isSlowed: Bool
    /// The newest write of this connection: reads see at least this.
    let floor: LSN
    /// What the request keeps from earlier executions that ended with a wait.
    var wait = WaitState()
    /// What the response must wait for besides the local WAL. Set by the command.
    var concern: PendingConcern?
    /// The transaction of which the request is a statement. `Statements.run` keeps it alive.
    @Borrowed var transaction: Transaction?
    /// Not a `RequestWait`, whose reference would cost every request a call to destroy it.
    private(set) var pendingWait: (event: RequestWait.Event, deadline: UInt64)?

    /// Returns the error that parks the request until `event` or `deadline`.
    mutating func waiting(for event: RequestWait.Event, until deadline: UInt64) -> DocumentError {
        pendingWait = (event, deadline)
        return .mustWait
    }

    var requestWait: RequestWait? { pendingWait.map { RequestWait(event: $0.event, deadline: $0.deadline) } }
}
