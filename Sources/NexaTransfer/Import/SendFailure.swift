import NexaBlockingClient
import NexaWire

/// How an import reacts to a failed request. Pure.
package enum SendFailure: Equatable {
    /// Try again later, on a new connection.
    case again
    /// Try again at another node.
    case elsewhere(Endpoint)
    /// Trying again cannot succeed.
    case final

    package init(_ error: ClientError) {
        switch error {
        case .cannotConnect, .timedOut, .disconnected: self = .again
        case .protocolViolation: self = .final
        case .refused(let refusal):
            switch refusal.code {
            case "NOT_LEADER":
                let leader = refusal.payload["leader"]?.stringValue.flatMap { Endpoint(parsing: $0) }
                self = leader.map { .elsewhere($0) } ?? .again
            case "OVERLOADED", "TIMEOUT", "WRITE_CONCERN_TIMEOUT", "SHUTTING_DOWN": self = .again
            default: self = .final
            }
        }
    }
}
