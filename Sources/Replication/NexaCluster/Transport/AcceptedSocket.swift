import NIOCore
import NexaTLS

/// A connection that the node's listener has accepted, on its way to the replication loop.
package struct AcceptedSocket: Sendable {
    let descriptor: NIOBSDSocket.Handle
    private let tls: TLSSession?
    private let lease: ServerTLS.PlaintextLease?

    package init(descriptor: NIOBSDSocket.Handle, tls: TLSSession?, lease: ServerTLS.PlaintextLease?) {
        (self.descriptor, self.tls, self.lease) = (descriptor, tls, lease)
    }

    /// Call before other handlers are added to the socket's channel.
    func prepare(_ channel: any Channel) throws {
        lease?.hold(for: channel)
        try tls?.addHandler(to: channel)
    }
}
