/// The per-request context of a command, besides the request's fields.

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
    /// Set by a command that throws `wouldBlock` to wait for an event instead of a thread. Not a
    /// `RequestWait`, whose reference would cost every request a call to destroy it.
    var pendingWait: (event: RequestWait.Event, deadline: UInt64)?

    var requestWait: RequestWait? { pendingWait.map { RequestWait(event: $0.event, deadline: $0.deadline) } }
}
