/// A change stream on a connection to the node. The connection never returns to its pool: closing it
/// is what ends the subscription.

import NexaServer
import NexaWire

final class NodeSubscription: Sendable {
    private let access: NodeAccess
    private let client: LocalClient

    init(_ client: LocalClient, _ access: NodeAccess) {
        self.client = client
        self.access = access
    }

    deinit { client.close() }

    /// Sends SUBSCRIBE_CHANGES and returns its response.
    func start(_ frame: OutputBytes) async throws(Problem) -> LocalFrame {
        let step: Int = access.departure.begin(client)
        defer { access.departure.end(step) }
        return try await NodeConnection(client: client).ask(frame)
    }

    /// Waits for events, and returns all that have arrived; an ERROR is the last frame. The node
    /// generates no more until the next call. Empty if the client has disconnected.
    func next() async -> [LocalFrame] {
        let step: Int = access.departure.begin(client)
        defer { access.departure.end(step) }
        return (try? await client.nextBatch()) ?? []
    }
}
