import NexaWire
import Synchronization

extension NexaClient {
    /// Creates a named consumer unless it exists, and returns its position. A new one starts now,
    /// after `resumeAfter`, or with `isLive` before the current matches of a live query.
    @discardableResult
    public func createConsumer(
        _ name: String, database: String? = nil, resumeAfter: ResumeToken? = nil, isLive: Bool = false
    ) async throws(NexaError) -> ResumeToken {
        let request = Request.createConsumer(
            database: database, name: name, resumeAfter: resumeAfter?.bytes, live: isLive ? true : nil)
        guard let token = try await write(request).document()["resume_token"]?.binaryValue else {
            throw NexaError(.protocolViolation, "A response to CREATE_CONSUMER without resume_token")
        }
        return ResumeToken(bytes: token)
    }

    /// The consumers of a database, with their lag.
    public func listConsumers(database: String? = nil) async throws(NexaError) -> [Document] {
        try await perform(.listConsumers(database: database)).document()["consumers"]?.arrayValue?.compactMap(\.documentValue)
            ?? []
    }

    /// Drops a consumer and releases the log that was retained for it. Returns whether it existed.
    @discardableResult
    public func dropConsumer(_ name: String, database: String? = nil) async throws(NexaError) -> Bool {
        try await write(.dropConsumer(database: database, name: name)).document()["dropped"]?.boolValue ?? false
    }
}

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
        _ = try await client.write(.advanceConsumer(database: database, name: name, resumeAfter: token.bytes))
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
