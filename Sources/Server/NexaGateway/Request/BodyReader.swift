/// Reads the body of a request, with three limits: its size (`max-frame`), checked by Content-Length before a byte is read; its
/// time (`frame-timeout` for each MiB), so that a client that sends very slowly does not occupy memory for long; and the size of all buffers
/// together (`max-buffers`), in which a large body waits for its turn.

import NIOCore
import NexaCommands
import NexaResources
import NexaWire
import Synchronization

struct BodyReader {
    private let exchange: Exchange
    private let byteCountMax: Int

    init(_ exchange: Exchange) {
        self.exchange = exchange
        byteCountMax = exchange.bodyByteCountMax
    }

    /// Reads the whole body.
    func all() async throws(Problem) -> ByteBuffer {
        let inflater: BodyInflater? = try BodyInflater.make(for: exchange)
        let clock: BodyClock? =
            exchange.request.body.hasWholeBody
            ? nil : BodyClock(exchange.channel, milliseconds: exchange.node.limits.frameMilliseconds)
        defer { clock?.stop() }
        var claim: BufferClaim?
        var allowed = BufferBudget.smallByteCount
        defer { if claim != nil { exchange.expectBody(holding: nil) } }
        var whole = ByteBuffer()
        do {
            while var part = inflater == nil ? try await exchange.request.body.nextBytes() : try await inflater?.nextBytes() {
                let byteCount = whole.readableBytes + part.readableBytes
                guard byteCount <= byteCountMax else { throw exchange.bodyTooLarge }
                let step = ConnectionLimits.progressByteCount
                if byteCount / step > whole.readableBytes / step { clock?.restart() }
                if byteCount > allowed {
                    let length = inflater == nil ? exchange.request.headers[.contentLength].flatMap { Int($0) } : nil
                    allowed = length ?? (byteCount <= Self.guessedByteCount ? Self.guessedByteCount : byteCountMax)
                    if claim.take() != nil { exchange.expectBody(holding: nil) }
                    claim = try await exchange.claim(body: allowed, pausing: clock)
                    exchange.expectBody(holding: claim)
                    if let length { whole.reserveCapacity(whole.readerIndex + length) }
                }
                if whole.capacity == 0 { whole = part } else { whole.writeBuffer(&part) }
            }
        } catch let problem as Problem {
            throw problem
        } catch {
            throw Self.broken(error, isLate: clock?.isOver == true)
        }
        if let claim {
            claim.resize(to: whole.readableBytes * Exchange.bodyWeight)
            exchange.state.hold(body: claim)
        }
        return whole
    }

    /// A body without Content-Length first claims room for this much, and beyond that for `max-frame`.
    private static let guessedByteCount: Int = 512 << 10

    /// Nobody receives this: it only ends the work for a closed connection.
    static var departed: Problem { broken(ChannelError.eof, isLate: false) }

    static func broken(_ error: any Error, isLate: Bool) -> Problem {
        var problem =
            if error is SocketWatch.Evicted {
                Problem(.overloaded, "The body has stalled while other connections wait for buffers (max-buffers)")
            } else if isLate {
                Problem(.requestTimeout, "Timed out receiving the body (frame-timeout)")
            } else {
                Problem(.badPayload, "The body is truncated")
            }
        problem.closesConnection = true
        return problem
    }
}

extension Exchange {
    /// The limit for a login request, which anyone can send: enough for a name and a password.
    private static let logInByteCountMax = 16 << 10
    /// Room for the head that each part of a file repeats.
    private static let fileHeadByteCount: Int = 1 << 20

    fileprivate var bodyByteCountMax: Int {
        let largest = node.limits.frameByteCountMax
        return switch route {
        case .logIn: min(largest, Self.logInByteCountMax)
        case .action(_, .importFile): largest + Self.fileHeadByteCount
        default: largest
        }
    }

    /// Refuses a body whose Content-Length is too large.
    func checkLength() throws(Problem) {
        guard let text = request.headers[.contentLength], !sendsLines else { return }
        if Int(text).map({ $0 > bodyByteCountMax }) ?? true { throw bodyTooLarge }
    }

    fileprivate var bodyTooLarge: Problem {
        var problem = Problem(
            .tooLarge, "The body must not exceed \(bodyByteCountMax) bytes" + (route == .logIn ? "" : " (max-frame)"),
            details: [.init("limit", .int(Int64(bodyByteCountMax)))])
        problem.closesConnection = true
        return problem
    }
}

/// Fails the input of a connection when the time limit for a body has passed. (Closing the input would have the same effect,
/// but TLS has no such half-close.)
final class BodyClock: Sendable {
    private struct Over: Error {}

    private let hasPassed = Atomic<Bool>(false)
    private let eventLoop: any EventLoop
    private let channel: any Channel
    private let milliseconds: UInt64
    private let timer: NIOLoopBoundBox<Scheduled<Void>?>

    var isOver: Bool { hasPassed.load(ordering: .relaxed) }

    init(_ channel: any Channel, milliseconds: UInt64) {
        self.channel = channel
        self.milliseconds = milliseconds
        eventLoop = channel.eventLoop
        timer = .makeEmptyBox(valueType: Scheduled<Void>.self, eventLoop: channel.eventLoop)
        restart()
    }

    /// Restarts the time limit after a part of a long body was processed.
    func restart() {
        guard milliseconds > 0 else { return }
        onLoop {
            self.timer.value?.cancel()
            self.timer.value = self.eventLoop.scheduleTask(in: .milliseconds(Int64(self.milliseconds))) {
                self.hasPassed.store(true, ordering: .relaxed)
                self.channel.pipeline.fireErrorCaught(Over())
            }
        }
    }

    func stop() {
        guard milliseconds > 0 else { return }
        onLoop {
            self.timer.value?.cancel()
            self.timer.value = nil
        }
    }

    private func onLoop(_ body: @escaping @Sendable () -> Void) {
        if eventLoop.inEventLoop { body() } else { eventLoop.execute(body) }
    }
}
