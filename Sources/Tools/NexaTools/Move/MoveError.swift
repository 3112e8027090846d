import NexaBlockingClient
import NexaWire

enum MoveSide: String { case source, target }

/// Why a step of a move has failed.
enum MoveError: Error, CustomStringConvertible {
    /// The refusals after which a move can go on.
    enum Cause {
        /// The source's schema is no longer the one that the step names.
        case schemaChanged
        /// A `$merge` or `$out` keeps the source from being fenced.
        case busy
        /// The move is in another phase than the step expects.
        case wrongPhase
        /// The move was aborted, or another mover has taken it over.
        case superseded
        /// The source's WAL cannot be applied to the copy, which has to begin again.
        case copyUnusable
        /// The leader is stepping down, in a switchover or after a disk error.
        case steppingDown
    }

    case node(ClientError, side: MoveSide)
    case refused(String)
    /// The states of the clusters do not allow the command.
    case conflict(String)
    case interrupted

    var description: String {
        switch self {
        case .node(let error, let side): "the \(side.rawValue): \(error)"
        case .refused(let reason), .conflict(let reason): reason
        case .interrupted: "interrupted"
        }
    }

    var cause: Cause? {
        guard case .node(.refused(let refusal), _) = self else { return nil }
        switch (refusal.code, refusal.payload["reason"]?.stringValue ?? "") {
        case ("CONFLICT", "schema"): return .schemaChanged
        case ("CONFLICT", "busy"): return .busy
        case ("CONFLICT", "phase"): return .wrongPhase
        case ("CONFLICT", "superseded"): return .superseded
        case ("HISTORY_LOST", _), ("TOKEN_LOST", _), ("DUPLICATE", _): return .copyUnusable
        case ("READ_ONLY", _), ("STORAGE_FAILED", _): return .steppingDown
        default: return nil
        }
    }

    var isTransient: Bool {
        guard case .node(let error, _) = self else { return false }
        return cause == .wrongPhase || cause == .steppingDown || RetryPolicy.bulkWrite.retries(error)
    }
}
