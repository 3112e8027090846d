import Synchronization

/// The acknowledgements of one stream. While the program has acknowledged every event, heartbeats
/// advance the consumer too, so that a quiet collection does not retain the log.
final class ConsumerPosition: Sendable {
    private struct State {
        var unacknowledged: ResumeToken?
        var isFollowingHeartbeat = false
    }

    private let client: NexaClient
    private let name: String
    private let database: String?
    private let state = Mutex(State())

    init(_ client: NexaClient, _ name: String, database: String?) {
        (self.client, self.name, self.database) = (client, name, database)
    }

    func advance(to token: ResumeToken) async throws(NexaError) {
        try await client.advanceConsumer(name, database: database, resumeAfter: token)
        state.withLock { if $0.unacknowledged == token { $0.unacknowledged = nil } }
    }

    func received(_ token: ResumeToken, isHeartbeat: Bool) {
        guard isHeartbeat else { return state.withLock { $0.unacknowledged = token } }
        guard state.withLock({ $0.unacknowledged == nil && !exchange(&$0.isFollowingHeartbeat, with: true) }) else { return }
        Task {
            // A failure loses nothing: the next heartbeat tries again.
            try? await advance(to: token)
            state.withLock { $0.isFollowingHeartbeat = false }
        }
    }
}
