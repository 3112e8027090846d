/// Descriptors of sockets that one event loop hands over to another, outside SwiftNIO.

import Glibc
import NIOCore

package enum DescriptorCloser {
    package static func close(_ descriptor: NIOBSDSocket.Handle) { _ = Glibc.close(descriptor) }

    /// A second descriptor of the same socket, which outlives the first.
    package static func duplicate(_ descriptor: NIOBSDSocket.Handle) -> NIOBSDSocket.Handle? {
        let copy = fcntl(descriptor, F_DUPFD_CLOEXEC, 0)
        return copy >= 0 ? copy : nil
    }
}
