// One connection between nodes: framing, checksums, the CONNECT handshake and backpressure. Its
// delegate interprets the messages.
//
//     upstream    dialed by a follower: CONNECT ─► SUCCESS ─► messages
//     downstream  accepted by a request loop and handed over: followers, candidates, administrators
//     peer        dialed for FENCE, FENCED, PROMOTED and SWITCHOVER; send-only after the handshake
//
// Confined to the replication loop.

import Logging
import NIOCore
import NexaReplication
import NexaSystem
import NexaTLS
import NexaWAL
import NexaWire

final class ReplicationConnection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    enum Side: Sendable, Equatable { case upstream, downstream, peer }

    /// The largest record plus its framing.
    private static let frameByteCountMax = RecordHeader.storedByteCountMax + (1 << 20)
    /// Only the upstream sends anything but control messages.
    private static let controlByteCountMax = 1 << 20
    private static let pendingCountMax = 64
    /// Input is paused while more bytes than this are unsent.
    private static let unsentByteCountMax = 1 << 20
    /// How long a closed connection may take to send its last message.
    private static let drainTimeout: TimeAmount = .seconds(5)

    let session: SessionID
    let side: Side
    /// The node at the other end, as its handshake or hello names it.
    var peer: NodeID?
    var peerName: String?
    /// Whether the user of an accepted connection may still replicate.
    var isAuthorized: @Sendable () -> Bool = { true }
    /// Nil without an audit log, and on a connection that this node has opened.
    var audit: AdminAudit?
    /// The other end has sent a hello.
    var isFollower = false
    /// The end of the follower's log, from its hello.
    var lastPosition = LogPosition(epoch: 0, lsn: 0)
    /// Its CONNECT named a member.
    var isMember = false
    /// The snapshot chunks that the follower has requested.
    var chunks = ChunkQueue()
    /// Both ends agreed on frame checksums; see `FrameSeal`.
    var isSealed = false
    var compressesBatches = false
    /// When bytes last arrived, whether or not they completed a frame.
    private(set) var lastReadAt = Replica.now()
    /// When the last complete frame arrived.
    private(set) var lastFrameAt = Replica.now()
    private(set) var isClosed = false

    private let replica: Replica
    private let environment: ReplicationEnvironment
    private let delegate: any ReplicationConnectionDelegate
    /// The handshake is complete.
    private var isConnected: Bool
    private var context: ChannelHandlerContext?
    private var inbound: ByteBuffer?
    private var parser: FrameParser
    private var isProcessingInput = false
    private var isReadingPaused = false
    private var hasPartialFrameProgress = false
    private let inflater = FrameInflater(codec: .liblz4)
    private let scratch = OutputBytes(capacity: 1024)
    /// Messages to send once the handshake is complete.
    private var pending: [ReplicationMessage] = []
    /// Bytes that the socket has not accepted. Batches and chunks have limits of their own.
    private var unsentByteCount = 0

    init(
        _ side: Side, session: SessionID, _ replica: Replica, _ environment: ReplicationEnvironment,
        delegate: any ReplicationConnectionDelegate
    ) {
        self.side = side
        self.session = session
        self.replica = replica
        self.environment = environment
        self.delegate = delegate
        parser = FrameParser(
            payloadByteCountMax: side == .upstream ? Self.frameByteCountMax : Self.controlByteCountMax,
            acceptedFlags: [.requestID, .compressed, .sealed])
        isConnected = side == .downstream
    }

    // MARK: Channel events

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func channelActive(context: ChannelHandlerContext) {
        // `close` was called before the channel was active.
        guard !isClosed else { return context.close(promise: nil) }
        guard side == .downstream else {
            let request = ConnectHandshake.request(replica.node.setup, environment.identity, credentials: environment.credentials)
            return send(.connect, request)
        }
        // Checksums begin after the response to CONNECT.
        let wantsSeals = isSealed
        isSealed = false
        sendSuccess(
            ConnectHandshake.response(
                replica.node.setup, environment.identity, role: replica.node.role, isSealed: wantsSeals,
                hasUsers: environment.users.exist))
        isSealed = wantsSeals
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        lastReadAt = Replica.now()
        hasPartialFrameProgress = true
        var buffer = unwrapInboundIn(data)
        if inbound == nil { inbound = buffer } else { inbound!.writeBuffer(&buffer) }
        processInput()
    }

    /// Avoids reentrancy: when a write fails, SwiftNIO reads the remaining input inside that write,
    /// possibly while another frame or event is being processed.
    private func processInputLater() {
        let bound = NIOLoopBound(self, eventLoop: environment.eventLoop)
        environment.eventLoop.execute { bound.value.processInput() }
    }

    func channelInactive(context: ChannelHandlerContext) { markClosed() }
    func handlerRemoved(context: ChannelHandlerContext) { markClosed() }
    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if !isConnected, let reason = TLSFailure.reason(of: error) { delegate.handshakeFailed(self, reason: "TLS: \(reason)") }
        context.close(promise: nil)
    }

    /// No channel could be established.
    func failedToOpen() { delegate.connectionEnded(self) }

    private func markClosed() {
        guard !isClosed else { return }
        isClosed = true
        context = nil
        inbound = nil
        delegate.connectionEnded(self)
    }

    // MARK: Input

    /// Whether bytes that completed no frame have arrived from the upstream since the last call.
    func takePartialFrameProgress() -> Bool { exchange(&hasPartialFrameProgress, with: false) && side == .upstream }

    /// Processes the frames that were held back while a vote was being persisted.
    func resumeInput() { processInput() }

    private enum ParseResult {
        case frame(Int)
        case incomplete, invalid, damaged
    }

    private func processInput() {
        guard !isProcessingInput, !replica.isHandling else { return processInputLater() }
        isProcessingInput = true
        defer { isProcessingInput = false }
        while !isClosed, let buffer = inbound {
            if side == .upstream && delegate.holdsUpstreamInput { return }
            if side == .downstream && unsentByteCount > Self.unsentByteCountMax { return pauseReading() }
            let result: ParseResult = buffer.withUnsafeReadableBytes { bytes in
                switch parser.step(bytes) {
                case .needMoreBytes: return .incomplete
                case .frame(let frame):
                    guard isSealed else { return process(frame, in: bytes) ? .frame(frame.byteCount) : .invalid }
                    guard let opened = FrameSeal.open(frame, in: bytes) else { return .damaged }
                    return process(opened, in: bytes) ? .frame(frame.byteCount) : .invalid
                case .rejected, .failed: return .invalid
                }
            }
            guard !isClosed else { return }
            switch result {
            case .frame(let count):
                lastFrameAt = lastReadAt
                hasPartialFrameProgress = false
                inbound!.moveReaderIndex(forwardBy: count)
                if inbound!.readableBytes == 0 { inbound = nil }
            case .incomplete:
                if inbound!.readerIndex > 1 << 20 { inbound!.discardReadBytes() }
                return
            case .invalid: return close(.stop(ReplicationStop(.protocolError, "a frame cannot be read")))
            case .damaged:
                environment.counters.alarmed()
                environment.logger.error("a frame was corrupted in transit", metadata: ["peer": "\(peerName ?? "")"])
                return close(.stop(ReplicationStop(.damagedRecord, "a frame was corrupted in transit")))
            }
        }
    }

    /// Returns false if the frame is invalid on this connection, which is then closed.
    private func process(_ frame: Frame, in bytes: UnsafeRawBufferPointer) -> Bool {
        guard let type = frame.type, let payload = try? inflater.payload(of: frame) else { return false }
        if !isConnected { return completeHandshake(type, payload) }
        audit?.received(type, payload)
        guard isAuthorized() else {
            sendError(WireError(.forbidden, "Permission denied: this user may not replicate any more"))
            return false
        }
        if type == .walBatch {
            // Without compression the records stay in the receive buffer, and a slice of it is passed on.
            var owner: ByteBuffer?
            var offset = 0
            if frame.inflatedByteCount == nil, let inbound {
                owner = inbound
                offset = inbound.readerIndex + (payload.baseAddress! - bytes.baseAddress!)
            }
            environment.counters.received(wire: frame.byteCount)
            return side == .upstream && delegate.receiveBatch(payload, owner: owner, offset: offset, from: session)
        }
        if type == .snapshotChunk {
            guard side == .upstream, let (header, bytes) = try? ChunkHeader.decode(payload) else { return false }
            delegate.receiveChunk(header, ByteBuffer(bytes: bytes), from: session)
            return true
        }
        do throws(MessageError) {
            delegate.receive(try ReplicationMessage(type, decoding: payload), from: self)
            return true
        } catch {
            return side == .downstream && delegate.receiveRequest(type, payload, from: self)
        }
    }

    private func completeHandshake(_ type: MessageType, _ payload: UnsafeRawBufferPointer) -> Bool {
        let response = try? MessagePackValue(decoding: payload)
        if side == .upstream, let response { environment.users.learn(from: response) }
        guard type == .success else {
            delegate.handshakeFailed(self, reason: response?["error"]?.stringValue ?? type.name)
            return false
        }
        peer = response?["node"]?.nodeID
        peerName = response?["name"]?.stringValue
        isSealed = response?["seals"] == .bool(true)
        isConnected = true
        for message in pending { message.writeFrame(into: scratch) }
        pending.removeAll()
        flush()
        delegate.handshakeSucceeded(self)
        return true
    }

    private func pauseReading() {
        guard !isReadingPaused, let context else { return }
        isReadingPaused = true
        _ = context.channel.setOption(.autoRead, value: false)
    }

    private func didSend(_ byteCount: Int) {
        unsentByteCount -= byteCount
        guard isReadingPaused, !isClosed, let context, unsentByteCount <= Self.unsentByteCountMax / 2 else { return }
        isReadingPaused = false
        _ = context.channel.setOption(.autoRead, value: true)
        processInputLater()
    }

    // MARK: Output

    func send(_ message: ReplicationMessage) {
        audit?.sent(message)
        // Messages of a peer connection may be lost, so they are dropped when too many wait.
        guard !isClosed, side != .peer || unsentByteCount <= Self.unsentByteCountMax else { return }
        guard isConnected else {
            if pending.count < Self.pendingCountMax { pending.append(message) }
            return
        }
        message.writeFrame(into: scratch)
        flush()
    }

    /// Calls `whenSent` once the socket has accepted the message or has closed.
    func send(_ message: ReplicationMessage, whenSent: @escaping @Sendable () -> Void) {
        audit?.sent(message)
        guard !isClosed, isConnected, let context else { return whenSent() }
        message.writeFrame(into: scratch)
        let sent = context.eventLoop.makePromise(of: Void.self)
        sent.futureResult.whenComplete { _ in whenSent() }
        flush(sent)
    }

    func sendSuccess(_ value: MessagePackValue) {
        audit?.finish("ok")
        send(.success, value)
    }

    private func send(_ type: MessageType, _ value: MessagePackValue) {
        guard !isClosed else { return }
        let mark = scratch.beginFrame(type)
        value.encode(into: scratch)
        scratch.endFrame(mark)
        flush()
    }

    func sendError(_ error: WireError) {
        audit?.finish(error.code.rawValue)
        guard !isClosed else { return }
        scratch.writeErrorFrame(error)
        flush()
    }

    /// Sends a WAL_BATCH, copying `records`. Returns the size of the frame.
    func sendBatch(_ header: BatchHeader, records: UnsafeRawBufferPointer) -> Int {
        // A revoked follower is disconnected by its next frame, but need not send one.
        guard !isClosed, isAuthorized() else { return 0 }
        let byteCount = scratch.writeBatchFrame(header, records: records, isCompressed: compressesBatches)
        flush(counts: false)
        if scratch.capacityByteCount > 2 << 20 { scratch.removeAll(keepingCapacity: false) }
        return byteCount + (isSealed ? FrameSeal.byteCount : 0)
    }

    /// The IP address of the other end.
    var remoteAddress: String? { context?.channel.remoteAddress?.ipAddress }

    /// Sends a SNAPSHOT_CHUNK. A nil chunk, which is gone or unreadable, closes the connection.
    func sendChunk(_ chunk: HeldCheckpoints.Chunk?, for get: SnapshotGet, whenSent: @escaping @Sendable () -> Void) {
        guard !isClosed, let context else { return }
        guard let chunk else { return close(.stop(ReplicationStop(.slotLost, "the snapshot is no longer available"))) }
        chunk.writeFrame(for: get, into: scratch)
        let sent = context.eventLoop.makePromise(of: Void.self)
        sent.futureResult.whenComplete { _ in whenSent() }
        flush(sent, counts: false)
        if scratch.capacityByteCount > 2 << 20 { scratch.removeAll(keepingCapacity: false) }
    }

    /// Writes `scratch` to the socket. With `counts` the bytes count against `unsentByteCountMax`.
    private func flush(_ sent: EventLoopPromise<Void>? = nil, counts: Bool = true) {
        guard let context, !scratch.isEmpty else {
            sent?.succeed()
            return
        }
        var buffer = context.channel.allocator.buffer(capacity: scratch.byteCount + FrameSeal.byteCount)
        if isSealed { FrameSeal.write(scratch.bytes, into: &buffer) } else { buffer.writeBytes(scratch.bytes) }
        scratch.removeAll(keepingCapacity: true)
        guard counts else { return context.writeAndFlush(wrapOutboundOut(buffer), promise: sent) }
        let byteCount = buffer.readableBytes
        unsentByteCount += byteCount
        let promise = sent ?? context.eventLoop.makePromise(of: Void.self)
        let bound = NIOLoopBound(self, eventLoop: context.eventLoop)
        promise.futureResult.whenComplete { _ in bound.value.didSend(byteCount) }
        context.writeAndFlush(wrapOutboundOut(buffer), promise: promise)
    }

    /// Stops input at once, and closes the socket when its output is sent or `drainTimeout` expires.
    func close(_ reason: CloseReason) {
        guard !isClosed else { return }
        if case .stop(let stop) = reason, isConnected { send(.stop(stop)) }
        guard let context else { return markClosed() }
        let channel = context.channel
        let timeout = environment.eventLoop.scheduleTask(in: Self.drainTimeout) { channel.close(promise: nil) }
        context.writeAndFlush(wrapOutboundOut(ByteBuffer())).whenComplete { _ in channel.close(promise: nil) }
        channel.closeFuture.whenComplete { _ in timeout.cancel() }
        delegate.channelIsDraining(channel)
        markClosed()
    }
}
