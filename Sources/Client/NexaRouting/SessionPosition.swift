import NIOConcurrencyHelpers
import NexaClientConfiguration
import NexaWire

/// The newest log position that this client has seen: from its writes, and from its reads if these may go to followers. A read
/// on another node sends it as `after`, so that the client sees its own writes on every node.
package final class SessionPosition: Sendable {
    private struct State {
        var token: PositionToken?
        var host: HostAddress?
        /// The newest position of a write. A read may see a record that is not committed yet; if a
        /// failover rolls that back, reads continue from here.
        var written: PositionToken?
    }
    private let state = NIOLockedValueBox(State())

    package init() {}

    /// Records the position in an answer of `host`; nil if another cluster has named it.
    package func advance(to token: PositionToken, by host: HostAddress?, isWrite: Bool = true) {
        state.withLockedValue { state in
            if isWrite, state.written.map({ ($0.epoch, $0.lsn) < (token.epoch, token.lsn) }) ?? true { state.written = token }
            if let known = state.token, (known.epoch, known.lsn) >= (token.epoch, token.lsn) { return }
            state.token = token
            state.host = host
        }
    }

    /// The position that a read on `host` has to send; nil if the node certainly has it, because it gave the position itself
    /// and is the leader. A former leader may have rolled back its last records.
    package func needed(on host: HostAddress, leads: Bool) -> PositionToken? {
        state.withLockedValue { $0.host == host && leads ? nil : $0.token }
    }

    /// Whether only a read has returned `token`, so that its loss need not be reported.
    package func isFromRead(_ token: PositionToken) -> Bool { state.withLockedValue { $0.written != token } }

    /// Forgets a position that a failover rolled back. Any other stays required: the error may arrive
    /// after the response to a newer write.
    package func forget(_ lost: PositionToken?) {
        state.withLockedValue { state in
            if state.written == lost { state.written = nil }
            if state.token == lost { state = State(token: state.written, written: state.written) }
        }
    }
}
