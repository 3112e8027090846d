/// Hands a connection from a peer node over to the replication loop, and ends this handler.
///
/// No input is lost: the peer sends nothing until it has the response to CONNECT, and the
/// replication loop sends that.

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
                MemberCheck.respond(to: peer, fields, loop.node, into: machine.responses.bytes)
                machine.drain()
                return
            }
        }
        guard case .socket(let connection) = outlet, let socket = connection.takeSocket() else {
            refuse(DocumentError(.internal, "The socket cannot be handed over"), requestID: nil)
            machine.drain()
            return
        }
        service.adopt(socket, hello: hello, audit: adminAudit(principal)) { authenticator.stillReplicates(principal) }
        machine.drain()
    }
}
