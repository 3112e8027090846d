/// Hands a connection from a peer node over to the replication loop, and ends this handler.
///
/// No input is lost: the peer sends nothing until it has the response to CONNECT, and the
/// replication loop sends that.

import NIOCore
import NexaAccess
import NexaCluster
import NexaCommands
import NexaDocumentModel
import NexaWire

extension ConnectionHandler {
    func handOver(_ hello: UnsafeRawBufferPointer, _ principal: Principal?) {
        guard let service = loop.node.replication, machine.responses.byteCount == 0, tasks.isEmpty else {
            refuse(
                DocumentError(.badRequest, "A replication connection must begin with CONNECT, without pipelining"), requestID: nil
            )
            machine.drain()
            return
        }
        guard hello.count <= ReplicationService.connectByteCountMax else {
            refuse(
                DocumentError(
                    .tooLarge, "A CONNECT for replication has at most \(ReplicationService.connectByteCountMax) bytes"),
                requestID: nil)
            machine.drain()
            return
        }
        let authenticator = loop.node.authenticator
        if let fields = try? MessagePackValue(decoding: hello), let peer = MemberAccess(connect: fields) {
            authenticator.members.record(peer)
            if fields["check"] == .bool(true) {
                MemberCheck.respond(to: peer, loop.node, into: machine.responses.bytes)
                machine.drain()
                return
            }
        }
        guard let descriptor = outlet?.takeDescriptor() else {
            refuse(DocumentError(.internal, "The socket cannot be handed over"), requestID: nil)
            machine.drain()
            return
        }
        service.adopt(descriptor, hello: hello) { authenticator.stillReplicates(principal) }
        machine.drain()
    }
}

extension ConnectionOutlet {
    /// Duplicates the socket for the replication loop; nil for an in-process caller or if the
    /// system call fails. The old descriptor is closed, but a TLS channel stays open to encrypt and
    /// decrypt for the new owner.
    fileprivate func takeDescriptor() -> NIOBSDSocket.Handle? {
        switch self {
        case .local: return nil
        case .socket(let connection): return connection.takeDescriptor()
        case .channel(let connection): return connection.takeDescriptor()
        }
    }
}
