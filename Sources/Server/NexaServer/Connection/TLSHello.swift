/// Recognizes a TLS client on a port that does not speak TLS. The client cannot read the ERROR
/// frame that it gets, but the frame is plain text for a person who looks at the bytes of the
/// connection.

import NexaWire

enum TLSHello {
    /// A handshake record of any version: 16 03 xx.
    static func begins(_ bytes: UnsafeRawBufferPointer) -> Bool { bytes.count >= 2 && bytes[0] == 0x16 && bytes[1] == 0x03 }

    static let refusal = WireError(
        .badFrame, "TLS is not enabled on this port: connect with nexadb://, or start the node with --tls-cert")
}
