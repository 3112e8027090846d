/// Idle connections to the node that are logged in, kept for each event loop and identity. Checking a password is slow by
/// design; with this pool it is not repeated for every HTTP request.
///
/// A connection serves one request at a time. It returns to the pool only after its whole answer was read; otherwise it is
/// closed, and the node stops working for it. If any user account has changed since the connection logged in, it is not used
/// again: a new log-in then applies the current permissions. Used only on its event loop.

import NIOCore
import NexaDocuments
import NexaServer
import NexaWire

final class ConnectionPool {
    /// The idle connections of one identity. An HTTP connection keeps the one that it used last, which
    /// saves hashing its credentials for each request. `@unchecked Sendable`: confined to the loop.
    final class Shelf: @unchecked Sendable {
        let identity: Identity
        fileprivate var idle: [Idle] = []
        /// Whether it is in `shelves`. Otherwise it is empty, and may have a listed twin.
        fileprivate var isListed: Bool = false

        init(_ identity: Identity) { self.identity = identity }
    }

    /// A connection, with the version of the user accounts (`Catalog.usersVersion`) from before it logged in.
    struct Connection: Sendable {
        let client: LocalClient
        fileprivate let shelf: Shelf
        fileprivate let usersVersion: UInt64
    }

    fileprivate struct Idle {
        let client: LocalClient
        let usersVersion: UInt64
        let since: NIODeadline
    }

    /// Limit of idle connections, over all identities.
    static let idleCountMax = 256
    static let idleTime = TimeAmount.seconds(60)

    private let port: LocalPort
    private let catalog: Catalog
    /// Only identities that have logged in.
    private var shelves: [Identity: Shelf] = [:]
    private var idleCount = 0
    private var timer: RepeatedTask?

    init(_ port: LocalPort, _ catalog: Catalog) {
        self.port = port
        self.catalog = catalog
        let bound = NIOLoopBound(self, eventLoop: port.eventLoop)
        timer = port.eventLoop.scheduleRepeatedTask(initialDelay: Self.idleTime, delay: Self.idleTime) { _ in
            bound.value.close(idleBefore: .now() - Self.idleTime)
        }
    }

    /// The shelf that has the idle connections of the same identity, if there is one.
    func listed(_ shelf: Shelf) -> Shelf { shelf.isListed ? shelf : shelves[shelf.identity] ?? shelf }

    /// Nil if no connection is idle.
    func take(from shelf: Shelf, address: SocketAddress?) -> Connection? {
        while let idle: Idle = shelf.idle.popLast() {
            idleCount -= 1
            if idle.client.isClosed { continue }
            if idle.usersVersion == catalog.usersVersion {
                idle.client.reassign(to: address)
                return Connection(client: idle.client, shelf: shelf, usersVersion: idle.usersVersion)
            }
            idle.client.close()
        }
        return nil
    }

    /// A connection that still has to log in.
    func open(for shelf: Shelf, address: SocketAddress?) -> Connection {
        let usersVersion = catalog.usersVersion
        let client: LocalClient = port.open(address: address, certifiedUser: shelf.identity.certifiedUser)
        return Connection(client: client, shelf: shelf, usersVersion: usersVersion)
    }

    func giveBack(_ connection: Connection) {
        guard idleCount < Self.idleCountMax, timer != nil else { return connection.client.close() }
        let shelf: Shelf = listed(connection.shelf)
        if !shelf.isListed {
            if shelves.count >= 2 * Self.idleCountMax { removeEmptyShelves() }
            shelves[shelf.identity] = shelf
            shelf.isListed = true
        }
        // No other loop can use it, so it must not keep a tenant's request out there.
        connection.client.rest()
        shelf.idle.append(Idle(client: connection.client, usersVersion: connection.usersVersion, since: .now()))
        idleCount += 1
    }

    /// Closes the idle connections and accepts none from now on.
    func close() {
        timer?.cancel()
        timer = nil
        close(idleBefore: .distantFuture)
    }

    private func close(idleBefore limit: NIODeadline) {
        for shelf in shelves.values {
            for idle in shelf.idle where idle.since <= limit { idle.client.close() }
            shelf.idle.removeAll { $0.client.isClosed }
        }
        idleCount = shelves.values.reduce(0) { $0 + $1.idle.count }
        removeEmptyShelves()
    }

    private func removeEmptyShelves() {
        for shelf in shelves.values { shelf.isListed = !shelf.idle.isEmpty }
        shelves = shelves.filter { $0.value.isListed }
    }
}
