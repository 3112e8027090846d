/// A connection without a socket: a caller in this process sends requests and takes responses on a
/// node's event loop, and gets what a client on the wire gets, because it is served by the same
/// `ConnectionHandler`: order, pool, streams with credit, durability, log-in.
///
/// One request at a time: `begin` hands in one frame, `next` waits for each frame of its response.
/// At most two chunks of a stream are here that were not taken (`CURSOR_CREDIT`). Change events have
/// no credit: after each batch the connection is unwritable, like a full socket, until the caller
/// waits for more. Confined to its loop; `LocalClient` is the way in for tasks.

import NIOCore
import NexaAccess
import NexaCommands
import NexaDocuments
import NexaResources
import NexaTLS
import NexaWire

/// One frame of a response.
package struct LocalFrame: Sendable {
    package var type: MessageType
    /// The position that was asked for.
    package var token: PositionToken?
    /// The node asks for slower writes.
    package var isSlowDown = false
    package var payload: ByteBuffer
    /// Room in the node's buffers for a large payload and its conversion.
    package var claim: BufferClaim?
}

/// Who a connection is logged in as.
package struct LocalAccount: Sendable {
    /// Nil without a login.
    package var user: User?
    /// The node permits everything: the user is an admin, or the node does not check permissions.
    package var isUnlimited: Bool
}

final class LocalConnection {
    private static let spareByteCountMax: Int = 8 << 10

    let eventLoop: any EventLoop
    /// The address of the client, for which failed log-ins are counted.
    var address: SocketAddress? {
        didSet {
            handler.peer = address
            // The previous client stays among the `RecentReaders`, even if this one writes.
            if address != oldValue { handler.readerMark = 0 }
        }
    }
    private(set) var isClosed = false
    private let handler: ConnectionHandler
    private var frames: [LocalFrame] = []
    private var spare = ByteBuffer()
    private var waiter: (@Sendable (LocalFrame?) -> Void)?

    init(loop: LoopContext, on eventLoop: any EventLoop, address: SocketAddress?, certifiedUser: CertifiedUser?) {
        self.eventLoop = eventLoop
        self.address = address
        handler = ConnectionHandler(loop: loop)
        handler.session.certifiedUser = certifiedUser
        handler.session.isInProcess = true
        handler.open(.local(self))
        handler.start()
    }

    /// Hands in one whole frame. Whatever was not taken of an earlier response is dropped.
    func begin(_ frame: UnsafeRawBufferPointer) {
        if !frames.isEmpty { frames.removeAll(keepingCapacity: true) }
        if !isClosed { handler.receive(frame) }
    }

    /// Hands in a frame beside the response that is under way: credit for its stream.
    func add(_ frame: UnsafeRawBufferPointer) {
        if !isClosed { handler.receive(frame) }
    }

    /// Calls back with the next frame of the response, at once if it is there; nil: the connection
    /// has ended.
    func next(_ body: @escaping @Sendable (LocalFrame?) -> Void) {
        precondition(waiter == nil, "one caller waits for one answer")
        if !frames.isEmpty {
            body(frames.removeFirst())
        } else if isClosed {
            body(nil)
        } else {
            waiter = body
            if !handler.isWritable { handler.becameWritable() }
        }
    }

    /// Removes and returns the frames that have arrived.
    func takeAll() -> [LocalFrame] { exchange(&frames, with: []) }

    var account: LocalAccount {
        handler.session.refresh(handler.loop.node.authenticator)
        return LocalAccount(user: handler.session.principal?.user, isUnlimited: handler.session.isUnlimited)
    }

    /// Gives up its places within `max_connections`, which its next request takes again.
    func rest() { if handler.session.hasLimits { handler.session.leases.removeAll() } }

    /// The next frame if it is there already.
    func nextIfThere() -> LocalFrame? { frames.count <= 1 ? frames.popLast() : frames.removeFirst() }

    /// Ends it: what is under way for it is cancelled.
    func close() {
        guard !isClosed else { return }
        isClosed = true
        handler.forget()
        for frame in frames { frame.claim?.release() }
        let waiter = waiter
        self.waiter = nil
        waiter?(nil)
    }

    /// Copies responses for `take`. Small ones reuse the memory of those before, once that is released.
    func copy(of responses: UnsafeRawBufferPointer) -> ByteBuffer {
        guard responses.count <= Self.spareByteCountMax else { return ByteBuffer(bytes: responses) }
        spare.clear(minimumCapacity: responses.count)
        spare.writeBytes(responses)
        return spare
    }

    /// From the handler: whole frames, and the claim of the large ones.
    func take(_ responses: ByteBuffer, _ claim: BufferClaim?) {
        let first = frames.count
        responses.withUnsafeReadableBytes { bytes in
            let parser = FrameParser(payloadByteCountMax: Int(UInt32.max), acceptedFlags: [.requestID, .token, .slowDown])
            var rest = bytes
            while !rest.isEmpty {
                guard case .frame(let frame) = parser.step(rest), let type = frame.type else {
                    preconditionFailure("answers are whole frames")
                }
                let end = bytes.count - rest.count + frame.byteCount
                frames.append(
                    LocalFrame(
                        type: type, token: frame.token, isSlowDown: frame.header.flags.contains(.slowDown),
                        payload: responses.getSlice(at: end - frame.payload.count, length: frame.payload.count)!))
                rest = UnsafeRawBufferPointer(rebasing: rest[frame.byteCount...])
            }
        }
        if let claim, let last = frames[first...].lastIndex(where: { $0.payload.readableBytes > BufferBudget.smallByteCount / 2 })
        {
            frames[last].claim = claim
        }
        if frames.last?.type == .changeEvent { handler.becameUnwritable() }
        guard let waiter, !frames.isEmpty else { return }
        self.waiter = nil
        waiter(frames.removeFirst())
    }
}
