import Dispatch
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix

#if canImport(Darwin)
    import Darwin
#elseif canImport(Musl)
    import Musl
#else
    import Glibc
#endif

/// Resolves the host of one connection attempt.
///
/// NIO's resolver runs the lookups of an event loop one after the other, so one slow name would
/// delay all connections. Here each name has its own queue. Attempts share the lookup that is in
/// flight for their name, which bounds the threads. No result is cached: addresses may change.
final class NameResolver: Resolver, Sendable {
    private struct UnknownHost: Error {}

    private typealias Promise = EventLoopPromise<[SocketAddress]>

    private static let lookups: NIOLockedValueBox<[HostAddress: [Promise]]> = NIOLockedValueBox([:])

    private let addresses: EventLoopFuture<[SocketAddress]>

    /// Starts the lookup.
    init(_ host: HostAddress, on loop: any EventLoop) {
        let promise: Promise = loop.makePromise()
        addresses = promise.futureResult
        let isFirst: Bool = Self.lookups.withLockedValue { lookups in
            lookups[host, default: []].append(promise)
            return lookups[host]?.count == 1
        }
        guard isFirst else { return }
        DispatchQueue(label: "nexadb-resolve").async {
            let result: Result<[SocketAddress], any Error> = Result { try Self.lookUp(host) }
            let waiting: [Promise] = Self.lookups.withLockedValue { $0.removeValue(forKey: host) } ?? []
            for promise in waiting { promise.completeWith(result) }
        }
    }

    func initiateAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        addresses.map { $0.filter { $0.protocol == .inet } }
    }

    func initiateAAAAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        addresses.map { $0.filter { $0.protocol == .inet6 } }
    }

    /// `getaddrinfo` cannot be cancelled.
    func cancelQueries() {}

    private static func lookUp(_ host: HostAddress) throws -> [SocketAddress] {
        var hints: addrinfo = addrinfo()
        hints.ai_protocol = Int32(IPPROTO_TCP)
        var list: UnsafeMutablePointer<addrinfo>?
        let status: Int32 = getaddrinfo(host.host, String(host.port), &hints, &list)
        guard status == 0, let first = list else { throw UnknownHost() }
        defer { freeaddrinfo(first) }
        return sequence(first: first.pointee) { $0.ai_next?.pointee }.compactMap { entry in
            guard let raw = UnsafeRawPointer(entry.ai_addr) else { return nil }
            switch entry.ai_family {
            case AF_INET: return SocketAddress(raw.load(as: sockaddr_in.self), host: host.host)
            case AF_INET6: return SocketAddress(raw.load(as: sockaddr_in6.self), host: host.host)
            default: return nil
            }
        }
    }
}
