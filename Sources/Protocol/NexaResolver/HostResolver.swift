// Resolves host names so that a slow name delays no other.
//
// SwiftNIO runs all lookups of an event loop on one thread, where the name of a dead peer holds up
// every connection to the live ones. Here each name has a thread while it is looked up, and callers
// share that lookup. Every connection starts a new one, so a changed address is followed. If it takes
// longer than `patience` or the name server fails, the previous result is used (serve-stale,
// RFC 8767).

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

package struct LookupFailure: Error, CustomStringConvertible {
    let status: Int32

    package var description: String { String(cString: gai_strerror(status)) }
}

package final class HostResolver: Sendable {
    package typealias Outcome = Result<[SocketAddress], LookupFailure>

    private struct Entry {
        var last: Outcome?
        var isRunning = false
        /// The running lookup has taken longer than `patience`.
        var isOverdue = false
        var lookupCount = 0
        var waiters: [@Sendable (Outcome) -> Void] = []
    }

    package static let shared = HostResolver()
    private static let patience: DispatchTimeInterval = .milliseconds(200)
    /// Beyond this many names, the results of all that are not being looked up are dropped.
    private static let entryCountMax = 1024

    private let entries = NIOLockedValueBox<[String: Entry]>([:])

    /// Blocks. Only the first lookup of a name can take longer than `patience`.
    package func addresses(of host: String, port: Int) throws(LookupFailure) -> [SocketAddress] {
        let outcome = NIOLockedValueBox<Outcome>(.success([]))
        let done = DispatchSemaphore(value: 0)
        resolve(host, port: port) { result in
            outcome.withLockedValue { $0 = result }
            done.signal()
        }
        done.wait()
        return try outcome.withLockedValue { $0 }.get()
    }

    /// Calls `completion` once, on any thread.
    fileprivate func resolve(_ host: String, port: Int, completion: @escaping @Sendable (Outcome) -> Void) {
        if let literal = try? SocketAddress(ipAddress: host, port: port) { return completion(.success([literal])) }
        let waiter: @Sendable (Outcome) -> Void = { outcome in completion(outcome.map { $0.map { $0.with(port: port) } }) }
        let stale = entries.withLockedValue { entries -> Outcome? in
            if entries.count >= Self.entryCountMax { entries = entries.filter(\.value.isRunning) }
            var entry = entries[host] ?? Entry()
            if entry.isOverdue, let last = entry.last { return last }
            entry.waiters.append(waiter)
            if !entry.isRunning {
                entry.isRunning = true
                entry.lookupCount += 1
                start(host, number: entry.lookupCount)
            }
            entries[host] = entry
            return nil
        }
        if let stale { waiter(stale) }
    }

    /// A serial queue gets a thread of its own, however many others are blocked.
    private func start(_ host: String, number: Int) {
        DispatchQueue(label: "nexa-resolve").async { [self] in
            let outcome = Self.lookUp(host)
            release(host) { entry in
                (entry.isRunning, entry.isOverdue) = (false, false)
                if case .failure(let failure) = outcome, failure.status == EAI_AGAIN, case .success? = entry.last { return true }
                entry.last = outcome
                return true
            }
        }
        DispatchQueue.global().asyncAfter(deadline: .now() + Self.patience) { [self] in
            release(host) { entry in
                guard entry.isRunning, entry.lookupCount == number else { return false }
                entry.isOverdue = true
                return true
            }
        }
    }

    /// If `update` returns true and the name has a result, passes that to its waiters.
    private func release(_ host: String, after update: (inout Entry) -> Bool) {
        let released = entries.withLockedValue { entries -> (Outcome, [@Sendable (Outcome) -> Void])? in
            guard var entry = entries[host], update(&entry) else { return nil }
            defer { entries[host] = entry }
            return entry.last.map { ($0, exchange(&entry.waiters, with: [])) }
        }
        guard let (outcome, waiters) = released else { return }
        for waiter in waiters { waiter(outcome) }
    }

    private static func lookUp(_ host: String) -> Outcome {
        var hints = addrinfo()
        hints.ai_protocol = Int32(IPPROTO_TCP)
        var list: UnsafeMutablePointer<addrinfo>?
        let status = getaddrinfo(host, nil, &hints, &list)
        guard status == 0, let first = list else { return .failure(LookupFailure(status: status)) }
        defer { freeaddrinfo(first) }
        return .success(
            sequence(first: first) { $0.pointee.ai_next }.compactMap { entry in
                let address = UnsafeRawPointer(entry.pointee.ai_addr!)
                return switch entry.pointee.ai_family {
                case AF_INET: SocketAddress(address.load(as: sockaddr_in.self), host: host)
                case AF_INET6: SocketAddress(address.load(as: sockaddr_in6.self), host: host)
                default: nil
                }
            })
    }
}

extension SocketAddress {
    fileprivate func with(port: Int) -> SocketAddress {
        var address = self
        address.port = port
        return address
    }
}

extension ClientBootstrap {
    /// For one connection to a host name, which `HostResolver` resolves.
    package static func resolving(on eventLoop: any EventLoop) -> ClientBootstrap {
        ClientBootstrap(group: eventLoop).resolver(Query(eventLoop))
    }
}

/// Happy Eyeballs asks for each address family; one lookup responds to both.
private final class Query: Resolver, Sendable {
    private let eventLoop: any EventLoop
    private let result = NIOLockedValueBox<EventLoopFuture<[SocketAddress]>?>(nil)

    init(_ eventLoop: any EventLoop) { self.eventLoop = eventLoop }

    func initiateAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        addresses(host, port).map { $0.filter { $0.protocol == .inet } }
    }

    func initiateAAAAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        addresses(host, port).map { $0.filter { $0.protocol == .inet6 } }
    }

    func cancelQueries() {}

    private func addresses(_ host: String, _ port: Int) -> EventLoopFuture<[SocketAddress]> {
        result.withLockedValue { result in
            if let result { return result }
            let promise = eventLoop.makePromise(of: [SocketAddress].self)
            HostResolver.shared.resolve(host, port: port) { promise.completeWith($0.mapError { $0 }) }
            result = promise.futureResult
            return promise.futureResult
        }
    }
}
