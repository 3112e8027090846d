/// A change stream on a connection to the node. The connection never returns to its pool: closing it
/// is what ends the subscription.

import NIOCore
import NexaServer
import NexaWire

final class NodeSubscription: Sendable {
    private let channel: any Channel
    private let client: LocalClient

    init(_ client: LocalClient, _ channel: any Channel) {
        self.client = client
        self.channel = channel
    }

    deinit { client.close() }

    /// Sends SUBSCRIBE_CHANGES and returns its response.
    func start(_ frame: OutputBytes) async throws(Problem) -> LocalFrame {
        let departure = await Departure(channel, client)
        defer { departure.end() }
        return try await NodeConnection(client: client).ask(frame)
    }

    /// Waits for events, and returns all that have arrived; an ERROR is the last frame. The node
    /// generates no more until the next call. Empty if the client has disconnected.
    func next() async -> [LocalFrame] {
        let departure = await Departure(channel, client)
        defer { departure.end() }
        return (try? await client.nextBatch()) ?? []
    }
}
