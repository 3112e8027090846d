import NIOCore
import NexaCommands
import NexaDocuments
import NexaServer

/// The pools of all event loops.
struct ConnectionPools: Sendable {
    private var pools: [ObjectIdentifier: NIOLoopBound<ConnectionPool>] = [:]

    init(_ node: NexaNode) async throws {
        for port in node.localPorts {
            pools[ObjectIdentifier(port.eventLoop)] = try await port.eventLoop.submit {
                NIOLoopBound(ConnectionPool(port, node.context.store.catalog), eventLoop: port.eventLoop)
            }.get()
        }
    }

    /// On that loop only.
    func pool(of eventLoop: any EventLoop) -> ConnectionPool {
        guard let pool = pools[ObjectIdentifier(eventLoop)] else { preconditionFailure("every loop has a pool") }
        return pool.value
    }

    func close() async {
        for pool in pools.values { try? await pool.eventLoop.submit { pool.value.close() }.get() }
    }
}
