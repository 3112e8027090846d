// The open upstream and downstream connections by session. A connection that has left the table
// produces no more events. Confined to the replication loop.

import NIOCore
import NexaReplication

final class ConnectionTable {
    /// Closed connections whose last message is still being sent.
    private(set) var drainingCount = 0
    private let eventLoop: any EventLoop
    private var connections: [SessionID: ReplicationConnection] = [:]
    private var sessionCount: UInt64 = 0

    init(eventLoop: any EventLoop) { self.eventLoop = eventLoop }

    subscript(session: SessionID) -> ReplicationConnection? { connections[session] }

    var all: some Collection<ReplicationConnection> { connections.values }

    func nextSession() -> SessionID {
        sessionCount += 1
        return SessionID(sessionCount)
    }

    func insert(_ connection: ReplicationConnection) { connections[connection.session] = connection }

    func remove(_ session: SessionID) -> ReplicationConnection? { connections.removeValue(forKey: session) }

    func closeAll(_ reason: CloseReason) {
        for connection in connections.values { connection.close(reason) }
        connections.removeAll()
    }

    func countAsDraining(_ channel: any Channel) {
        drainingCount += 1
        let table = NIOLoopBound(self, eventLoop: eventLoop)
        channel.closeFuture.whenComplete { _ in table.value.drainingCount -= 1 }
    }
}
