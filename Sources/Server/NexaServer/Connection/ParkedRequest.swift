/// A waiting request: a read until an LSN is visible on this node, or a write until a leadership
/// transfer ends. It holds no thread, snapshot or lock, only a copy of the request.

import NexaCommands
import NexaSystem

struct ParkedRequest {
    enum Event {
        case visible(LSN)
        /// Until the gate's change count differs from `changes`.
        case gate(changes: UInt64)
    }

    let handler: ConnectionHandler
    let task: PoolTask
    let event: Event
    /// In `MonotonicClock`.
    let deadline: UInt64
}
