// The outcome of the latest requests to the external coordinator, for STATUS and metrics. Written
// by the replication loop and read by any thread.

import Logging
import NexaReplication
import NexaSystem

package final class CoordinatorHealth: Sendable {
    private struct State {
        /// A successful read clears `requestFailure` but not `writeFailure`.
        var requestFailure: String?
        var writeFailure: String?
        var failure: String? { requestFailure ?? writeFailure }
        /// The leader and the in-sync members, from the last response.
        var known: String?
    }

    /// The setting.
    package let store: String
    /// Logs when the coordinator becomes unavailable and when it recovers.
    private let logger: Logger?
    private let lock = NexaLock()
    nonisolated(unsafe) private var state = State()  // guarded by `lock`

    package init(store: String, logger: Logger? = nil) {
        self.store = store
        self.logger = logger
    }

    func record(_ record: LeadershipRecord?, _ configuration: ClusterConfiguration) {
        let known = record.map { Self.describe($0, configuration) } ?? "no leader yet"
        update { ($0.requestFailure, $0.known) = (nil, known) }
    }

    func recordWriteSuccess() { update { $0.writeFailure = nil } }

    func record(failure: String, isWrite: Bool) {
        update { if isWrite { $0.writeFailure = failure } else { $0.requestFailure = failure } }
    }

    private func update(_ change: (inout State) -> Void) {
        let (before, after) = lock.withLock {
            let before = state.failure
            change(&state)
            return (before, state.failure)
        }
        if before == nil, let after {
            logger?.warning(
                "coordinator unavailable: no node could continue alone",
                metadata: ["store": "\(store)", "reason": "\(after)"])
        } else if before != nil, after == nil {
            logger?.notice("coordinator available again", metadata: ["store": "\(store)"])
        }
    }

    package var isAvailable: Bool {
        let state = lock.withLock { self.state }
        return state.failure == nil && state.known != nil
    }

    /// One line with the coordinator, its availability, the leader and the in-sync members.
    package var text: String {
        let state = lock.withLock { self.state }
        if let failure = state.failure {
            return "\(store) cannot be used: \(failure)" + (state.known.map { "; last known: \($0)" } ?? "")
        }
        return state.known.map { "\(store) answers: \($0)" } ?? "\(store) has not been contacted yet"
    }

    private static func describe(_ record: LeadershipRecord, _ configuration: ClusterConfiguration) -> String {
        func name(_ node: NodeID) -> String { configuration.member(node)?.name ?? "\(node)" }
        let names = record.voters.map(name).sorted().joined(separator: " and ")
        let complete =
            record.isSettled
            ? "\(names) \(record.voters.count == 1 ? "has" : "have") everything" : "nobody is known to have everything"
        return "\(name(record.leader)) leads in epoch \(record.epoch), \(complete)"
    }
}
