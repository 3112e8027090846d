/// What the requests of one HTTP connection share. They are served one after the other, so each
/// reuses the memory of the one before, and its check of the host.
///
/// `@unchecked Sendable`: the variables are confined to the event loop.

import NIOCore
import NexaCommands
import NexaWire

final class HTTPSession: @unchecked Sendable {
    let channel: any Channel
    let node: NodeContext
    let nodePort: Int
    let access: NodeAccess
    let buffers: SpareBuffers
    let state: ExchangeState
    /// The `accessVersion` of the last headers whose host was accepted.
    private var hostVersion: Int?
    private var keyBytes: [UInt8] = []

    init(
        _ channel: any Channel, _ node: NodeContext, nodePort: Int, _ access: NodeAccess, _ buffers: SpareBuffers,
        _ state: ExchangeState
    ) {
        self.channel = channel
        self.node = node
        self.nodePort = nodePort
        self.access = access
        self.buffers = buffers
        self.state = state
    }

    func hasAcceptedHost(_ headers: RequestHeaders, by hosts: HostCheck) -> Bool {
        if hostVersion == headers.accessVersion { return true }
        guard hosts.accepts(headers[.host], requiresLogIn: node.authenticator.isRequired) else { return false }
        hostVersion = headers.accessVersion
        return true
    }

    /// The key of a string id. It allocates only while the previous one is still in use.
    func key(_ text: consuming String) -> DocumentKey {
        keyBytes.removeAll(keepingCapacity: keyBytes.capacity <= 1 << 10)
        text.withUTF8 { keyBytes.append(contentsOf: $0) }
        return DocumentKey(bytes: keyBytes)
    }
}
