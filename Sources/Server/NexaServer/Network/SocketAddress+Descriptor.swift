/// The addresses of a socket's two ends.

import Glibc
import NIOCore

extension SocketAddress {
    /// This end: where a socket listens.
    init?(of descriptor: Int32) { self.init { getsockname(descriptor, $0, $1) } }

    /// The other end of a connected socket.
    init?(peerOf descriptor: Int32) { self.init { getpeername(descriptor, $0, $1) } }

    private init?(_ ask: (UnsafeMutablePointer<sockaddr>, UnsafeMutablePointer<socklen_t>) -> Int32) {
        var storage = sockaddr_storage()
        var length = socklen_t(MemoryLayout<sockaddr_storage>.size)
        let status = withUnsafeMutableBytes(of: &storage) { bytes in
            ask(bytes.baseAddress!.assumingMemoryBound(to: sockaddr.self), &length)
        }
        guard status == 0 else { return nil }
        let address: SocketAddress? = withUnsafeBytes(of: &storage) { bytes in
            switch Int32(bytes.load(as: sa_family_t.self)) {
            case AF_INET: SocketAddress(bytes.load(as: sockaddr_in.self))
            case AF_INET6: SocketAddress(bytes.load(as: sockaddr_in6.self))
            default: nil
            }
        }
        guard let address else { return nil }
        self = address
    }
}
