import NIOCore

/// Adds TLS between the socket and the protocol. It is a protocol, so that programs without TLS need not build a TLS library.
public protocol ClientTransport: Sendable {
    /// Adds the handlers to a channel that is about to connect to `host`. Called on the channel's event loop.
    func install(on channel: any Channel, settings: TLSSettings, host: String) throws
}
