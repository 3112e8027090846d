/// The transport of a connection: a socket, or an in-process caller.
///
/// `ConnectionHandler` has the logic common to both. Confined to the event loop.

import NIOCore

enum ConnectionOutlet {
    case socket(SocketConnection)
    case local(LocalConnection)

    private var socket: SocketConnection? {
        if case .socket(let connection) = self { connection } else { nil }
    }

    var isActive: Bool {
        switch self {
        case .socket(let connection): !connection.isClosed
        case .local(let connection): !connection.isClosed
        }
    }

    /// Bytes that were handed to the transport and are not yet written.
    var unsentByteCount: Int { socket?.unsent.readableBytes ?? 0 }

    /// The TLS handshake is not done: nothing can be sent to the client yet.
    var awaitsHandshake: Bool { socket?.awaitsHandshake ?? false }

    /// Whether the client has half-closed behind unread input.
    var hasReceivedFIN: Bool { socket?.hasReceivedFIN ?? false }

    var address: SocketAddress? {
        switch self {
        case .socket(let connection): connection.address
        case .local(let connection): connection.address
        }
    }

    /// Whether the client is on a network connection. Timeouts apply only then.
    var isRemote: Bool {
        if case .local = self { false } else { true }
    }

    /// Requests more input. A caller in this process needs no request: it passes its input when it
    /// has some.
    @inline(__always)
    func read() {
        if case .socket(let connection) = self { connection.read() }
    }

    func close() {
        switch self {
        case .socket(let connection): connection.close()
        case .local(let connection): connection.close()
        }
    }
}
