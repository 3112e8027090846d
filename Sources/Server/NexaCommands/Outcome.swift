import NexaAccess
import NexaSystem
import NexaWire

/// The result of a command. Rare cases are `indirect`, so that frequent ones are returned in
/// registers.
package enum Outcome {
    /// The response is in the output; it may be sent when `hold` is acknowledged (0: at once).
    /// `commitCount` batches were committed.
    case responded(hold: LSN, commitCount: Int)
    /// Nothing was done: the command may block or take long, so it must run in the work pool.
    case offload
    /// Nothing was done: execute the request again after the event or its deadline.
    indirect case wait(RequestWait)
    /// Nothing was done: execute it again when its work memory is granted; in the work pool only.
    case waitForMemory
    /// The command continues in slices; in the work pool only.
    case work(LongWork)
    /// The response is in the output; take no more requests and close.
    case disconnect
    /// Cancel the target; the connection responds.
    indirect case cancel(CancelTarget)
    /// A CONNECT whose credentials are to be checked. If they are right, it is executed again as that user.
    indirect case logIn(Credentials)
    /// Another node has connected and logged in as `principal`: hand the connection over to
    /// replication, which responds to the CONNECT.
    indirect case replicate(as: Principal?)
    /// Begin a subscription; the connection responds.
    indirect case subscribe(SubscriptionRequest)
    /// End subscriptions; the connection responds.
    indirect case unsubscribe(SubscriptionTarget)
    /// The client grants credit for `chunkCount` more chunks of a stream; there is no response.
    case credit(stream: UInt64, chunkCount: Int)
}

/// What a CANCEL names.
package enum CancelTarget: Equatable, Sendable {
    case stream(UInt64)
    case request(UInt32)
}
