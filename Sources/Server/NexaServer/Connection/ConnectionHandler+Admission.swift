/// Connections beyond the clients' limit (see `ConnectionSlots`). None of their requests executes
/// until the first one has earned another slot.

import NIOCore
import NexaCommands
import NexaDocumentModel
import NexaWire

extension ConnectionHandler {
    /// Whether the connection has a slot of a member or a tool.
    var isReserved: Bool { slot?.pool == .tool || slot?.pool == .replication }

    /// Starts the time limit of the first request.
    func watchOverflow() {
        guard case .socket(let connection) = outlet else { return }
        slot?.watch(
            connection.descriptor, on: loop.eventLoop, isServed: { connection.isHandshakeQueued }, evict: { self.evict() })
    }

    /// Looks at the first frame. Returns whether `bytes` can be served; false while the frame is
    /// incomplete, and when the connection is refused.
    func leaveOverflow(_ bytes: UnsafeRawBufferPointer) -> Bool {
        guard let slot, machine.phase == .open else { return false }
        let parser = FrameParser(
            payloadByteCountMax: ConnectionMachine.unauthenticatedFrameByteCountMax, acceptedFlags: [.requestID, .token])
        var claim: ConnectionSlots.Pool?
        switch parser.step(bytes) {
        case .needMoreBytes: if !machine.inputHasEnded { return false }
        case .frame(let frame): claim = ReserveClaim.pool(for: frame)
        case .rejected, .failed: break
        }
        guard slot.move(to: .client) || claim.map(slot.move) == true else {
            refuseConnection()
            return false
        }
        isInOverflow = false
        return true
    }

    /// Responds with the limit that was reached, and closes. The caller calls `resume` or `served`
    /// afterwards.
    func refuseConnection(_ limit: ConnectionSlots.Limit? = nil) {
        guard let limit = limit ?? slot?.limit else { return }
        loop.metrics.add(to: .connectionsRefused)
        refuse(DocumentError(limit.error), requestID: nil)
        drain()
    }

    /// Closes the connection if its descriptor is needed by the engine. Returns whether it did.
    func yieldDescriptor() -> Bool {
        guard machine.phase == .open, tasks.isEmpty, logIn == nil, !isSubscribing, let limit = slot?.takeExcess() else {
            return false
        }
        evict(limit)
        return true
    }

    private func evict(_ limit: ConnectionSlots.Limit? = nil) {
        guard let outlet, machine.phase == .open, !outlet.awaitsHandshake else { return outlet?.close() ?? () }
        refuseConnection(limit)
        inbound = nil
        resume()
    }
}
