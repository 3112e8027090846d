import Glibc
import NexaWire

/// An ERROR answer as the node gave it. Codes stay text here: a newer node may have codes that this client does not know.
package struct Refusal: Error, Sendable, Equatable, CustomStringConvertible {
    package let code: String
    package let message: String
    /// The whole payload, with the details.
    package let payload: MessagePackValue

    package init(payload: MessagePackValue) {
        code = payload["code"]?.stringValue ?? "UNKNOWN"
        message = payload["error"]?.stringValue ?? "the node gave no reason"
        self.payload = payload
    }

    /// An error that the client raises in the node's place.
    init(code: String, _ message: String) { self.init(payload: ["code": .string(code), "error": .string(message)]) }

    var isMissingCredentials: Bool { code == "UNAUTHENTICATED" && payload["field"] == "username" }

    package var description: String { "\(code): \(message)" }
}

/// Why a call of the client failed. Each case needs a different reaction of the user or script, so tools map them to exit
/// codes.
package enum ClientError: Error, Sendable, CustomStringConvertible {
    /// No connection to the address: the node is not running, or the address is wrong.
    case cannotConnect(Endpoint, reason: String)
    /// No answer within the time limit. Whether a write happened is unknown.
    case timedOut(operation: String)
    /// The node closed the connection, or the network failed during the exchange.
    case disconnected(operation: String, reason: String)
    /// The answer does not follow the NEXA protocol.
    case protocolViolation(String)
    /// The node understood the request and refused it.
    case refused(Refusal)

    package var description: String {
        switch self {
        case .cannotConnect(let endpoint, let reason): "cannot connect to \(endpoint): \(reason)"
        case .timedOut(let operation): "timed out while \(operation)"
        case .disconnected(let operation, let reason): "connection lost while \(operation): \(reason)"
        case .protocolViolation(let what): "not a NEXA response: \(what)"
        case .refused(let refusal): refusal.description
        }
    }

    /// The code of an ERROR response; nil for other failures.
    package var code: String? { if case .refused(let refusal) = self { refusal.code } else { nil } }

    /// The leader that a NOT_LEADER response names.
    package var leaderHint: Endpoint? {
        guard case .refused(let refusal) = self, refusal.code == "NOT_LEADER" else { return nil }
        return Endpoint(reported: refusal.payload["leader"])
    }

    /// The text of a system error number.
    package static func text(of errorNumber: Int32) -> String { String(cString: strerror(errorNumber)) }
}
