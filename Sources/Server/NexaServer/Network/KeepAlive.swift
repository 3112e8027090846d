/// TCP keep-alive for accepted connections. The first probe follows a minute of silence, and a peer
/// that vanished is dropped after two. Linux's default is two hours, during which the connection
/// would count against `max-connections`.

import Glibc
import NIOCore
import NIOPosix

enum KeepAlive {
    static let options: [(level: Int32, name: Int32, value: Int32)] = [
        (SOL_SOCKET, SO_KEEPALIVE, 1), (Int32(IPPROTO_TCP), TCP_KEEPIDLE, 60), (Int32(IPPROTO_TCP), TCP_KEEPINTVL, 10),
        (Int32(IPPROTO_TCP), TCP_KEEPCNT, 6),
    ]
}

extension ServerBootstrap {
    /// Sets the options on the listening socket, from which accepted sockets inherit them.
    package func keepingAlive() -> ServerBootstrap {
        KeepAlive.options.reduce(self) { bootstrap, option in
            bootstrap.serverChannelOption(
                ChannelOptions.Types.SocketOption(level: SocketOptionLevel(option.level), name: option.name),
                value: SocketOptionValue(option.value))
        }
    }
}
