/// The mutable state of a connection's current HTTP request. It holds the request's claims on the
/// node's buffers (`max-buffers`): for its body, and for the node's last response until that is
/// written to the socket, where `SocketWatch` counts it.
///
/// A request never waits for room while it holds room of the same kind, which could deadlock.

import NIOCore
import NexaCommands
import NexaResources
import NexaSettings

/// `@unchecked Sendable`: the claims are confined to the event loop.
final class ExchangeState: @unchecked Sendable {
    private var body: BufferClaim?
    private var response: BufferClaim?
    /// That of the connection's last large response, to which its unsent bytes are charged.
    private(set) var database: String = ""

    func hold(body claim: BufferClaim?) { body = claim }

    /// Replaces the claim of the previous response. That is released even if a copy of its frame still refers to it.
    func hold(response claim: BufferClaim?) {
        response?.release()
        response = claim
        noteDatabase(of: claim)
    }

    func noteDatabase(of claim: BufferClaim?) { if let claim { database = claim.database } }

    /// Call after each request.
    func reset() {
        hold(body: nil)
        hold(response: nil)
    }
}

extension Exchange {
    /// The claim for each byte of a body: it exists as text, as MessagePack and in the frame for the node.
    static let bodyWeight: Int = 3

    /// Waits for room for `byteCount` bytes of a body. The wait does not count against `clock`, and
    /// lasts `request-timeout` at most.
    func claim(body byteCount: Int, pausing clock: BodyClock?) async throws(Problem) -> BufferClaim {
        let wanted = byteCount * Self.bodyWeight
        if let claim = node.buffers.claim(wanted, for: .input) { return claim }
        clock?.stop()
        setWaitsForRoom(true)
        defer {
            clock?.restart()
            setWaitsForRoom(false)
        }
        let (loop, limit) = (channel.eventLoop, node.policy.requestLimit)
        // Both outcomes arrive on the loop, and the promise keeps the first.
        let isGranted: EventLoopPromise<Bool> = loop.makePromise()
        let claim: BufferClaim = node.buffers.wait(wanted, for: .input, on: loop) { isGranted.succeed(true) }
        let timer: Scheduled<Void>? =
            limit.isOff ? nil : loop.scheduleTask(in: .milliseconds(Int64(limit.milliseconds))) { isGranted.succeed(false) }
        defer { timer?.cancel() }
        if (try? await isGranted.futureResult.get()) == true { return claim }
        claim.release()
        var problem = Problem(.overloaded, "The body waited for request-timeout: other connections use all buffers (max-buffers)")
        problem.closesConnection = true
        throw problem
    }

    private func setWaitsForRoom(_ waits: Bool) {
        channel.eventLoop.execute { [channel] in
            (try? channel.pipeline.syncOperations.handler(type: HTTPCodec.self))?.waitsForRoom = waits
        }
    }

    /// Reports that `claim` is held until the client has sent more, so that it is evicted if it stalls; nil: no longer.
    func expectBody(holding claim: BufferClaim?) {
        let byteCount = claim?.byteCount ?? 0
        channel.eventLoop.execute { [channel] in
            (try? channel.pipeline.syncOperations.handler(type: HTTPCodec.self))?.socket.expectBody(holding: byteCount)
        }
    }
}
