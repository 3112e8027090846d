import NIOCore
import Synchronization

/// An accepted connection on its way from the listener to the task that serves it.
///
/// A listener that closes drops the connections that it has not delivered, and SwiftNIO traps if
/// the writer of an `NIOAsyncChannel` is released unfinished. This closes such a connection.
final class PendingConnection: Sendable {
    private let connection: GatewayChannel.Connection
    private let isTaken: Atomic<Bool> = Atomic(false)

    init(_ connection: GatewayChannel.Connection) { self.connection = connection }

    /// The caller must call `executeThenClose` on the result.
    func take() -> GatewayChannel.Connection {
        isTaken.store(true, ordering: .relaxed)
        return connection
    }

    deinit {
        guard !isTaken.load(ordering: .relaxed) else { return }
        Task { [connection] in try? await connection.executeThenClose { _, _ in } }
    }
}
