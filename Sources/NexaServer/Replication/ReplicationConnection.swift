// One connection between nodes, on either side: frames in, frames out. It does not know what the messages mean.
//
//     upstream    dialled by a follower          CONNECT ─► SUCCESS ─► connected ─► messages
//     downstream  accepted, handed over by a request loop after CONNECT: followers, candidates, administrators
//     peer        dialled for FENCE, FENCED, PROMOTED, SWITCHOVER; nothing comes back on it
//
// Confined to the replication loop.

import CSupport
import NIOCore
import NexaReplication
import NexaStorage
import NexaTLS
import NexaWire

final class ReplicationConnection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    enum Side: Sendable, Equatable { case upstream, downstream, peer }

    /// A record of the largest size, and what is around it.
    static let frameByteCountMax = RecordHeader.storedByteCountMax + (1 << 20)
    /// Frames from a follower are control messages only.
    static let controlByteCountMax = 1 << 20

    let session: SessionID
    let side: Side
    private let shell: ReplicationShell
    /// The id of the node at the other end, as its CONNECT gave it.
    var peer: NodeID?
    var peerName: String?
    /// Of an accepted connection: whether the user that it logged in as may still replicate.
    var isWelcome: @Sendable () -> Bool = { true }
    /// It has sent a hello.
    var isFollower = false
    /// Where the follower's log ends, as its hello said.
    var lastPosition = LogPosition(epoch: 0, lsn: 0)
    /// Its CONNECT gave the name of a member.
    var isMember = false
    /// When the last bytes came, whole frames or not.
    private(set) var heardAt = ReplicationShell.now()
    /// When the last whole frame came.
    private(set) var spokeAt = ReplicationShell.now()
    /// The pieces of a snapshot that it has requested.
    var pieces = PieceQueue()
    /// The result of its SLOT_ADMIN is being written to disk.
    var isChangingSlots = false
    /// Both ends agreed that each frame has a checksum: see `FrameSeal`.
    var isSealed = false
    /// Its batches may be compressed.
    var takesCompressed = false
    /// CONNECT was answered.
    private(set) var isConnected: Bool
    private(set) var isClosed = false
    private var context: ChannelHandlerContext?
    private var inbound: ByteBuffer?
    private var parser: FrameParser
    private var isTaking = false
    private let inflater = FrameInflater()
    private let scratch = OutputBytes(capacity: 1024)
    /// Messages to be sent when the connection is established.
    private var waiting: [ReplicationMessage] = []
    private static let waitingCountMax = 64
    /// Bytes of answers that the socket has not taken, without batches and snapshot pieces, which have limits of their own.
    private var untakenByteCount = 0
    /// While more bytes than this wait, no input is taken from the other end.
    private static let untakenByteCountMax = 1 << 20
    private var isReadingHeld = false
    /// How long the last message may take until the connection is closed.
    private static let leaveTaking: TimeAmount = .seconds(5)

    init(_ side: Side, session: SessionID, shell: ReplicationShell) {
        self.side = side
        self.session = session
        self.shell = shell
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
        if side == .downstream { return answerConnect() }
        let mark = scratch.beginFrame(.connect)
        var fields: [MessagePackValue.Entry] = [
            .init("client", .string("nexadb-node")), .init("version", .string(shell.identity.version)),
            .init("dialect", .string("plain")), .init("purpose", .string("replication")),
            .init("node", .uint(shell.node.setup.id.rawValue)), .init("name", .string(shell.node.setup.name)),
            .init("seals", .bool(true)),
        ]
        if let logIn = shell.logIn {
            fields.append(.init("username", .string(logIn.user)))
            fields.append(.init("password", .string(logIn.password)))
        }
        MessagePackValue.map(fields).encode(into: scratch)
        scratch.endFrame(mark)
        flush()
    }

    /// `isSealed` is what the other end asked for; it holds from the answer on, which itself has no seal.
    private func answerConnect() {
        let asksForSeals = isSealed
        isSealed = false
        defer { isSealed = asksForSeals }
        let mark = scratch.beginFrame(.success)
        MessagePackValue.map([
            .init("status", .string("connected")), .init("server", .string("NexaDB")),
            .init("version", .string(shell.identity.version)), .init("node_id", .string(shell.identity.id)),
            .init("node", .uint(shell.node.setup.id.rawValue)), .init("name", .string(shell.node.setup.name)),
            .init("role_in_cluster", .string(shell.node.role.rawValue)), .init("seals", .bool(asksForSeals)),
        ]).encode(into: scratch)
        scratch.endFrame(mark)
        flush()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        heardAt = ReplicationShell.now()
        var buffer = unwrapInboundIn(data)
        if inbound == nil { inbound = buffer } else { inbound!.writeBuffer(&buffer) }
        takeFrames()
    }

    /// When a write fails, SwiftNIO reads the rest of the input within that write, while another frame or event is handled.
    private func takeFramesLater() {
        let bound = NIOLoopBound(self, eventLoop: shell.eventLoop)
        shell.eventLoop.execute { bound.value.takeFrames() }
    }

    func channelInactive(context: ChannelHandlerContext) { forget() }
    func handlerRemoved(context: ChannelHandlerContext) { forget() }
    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if !isConnected, let reason = TLSFailure.reason(of: error) { shell.refused(self, "TLS: \(reason)") }
        context.close(promise: nil)
    }

    private func forget() {
        guard !isClosed else { return }
        isClosed = true
        context = nil
        inbound = nil
        shell.connectionEnded(self)
    }

    // MARK: Input

    /// Takes the frames that waited until a promise was on disk.
    func readOn() { takeFrames() }

    private enum Taken {
        case frame(Int)
        case more, broken, damaged
    }

    private func takeFrames() {
        guard !isTaking, !shell.isHandling else { return takeFramesLater() }
        isTaking = true
        defer { isTaking = false }
        while !isClosed, let buffer = inbound {
            if side == .upstream && shell.isPromising { return }
            if side == .downstream && untakenByteCount > Self.untakenByteCountMax { return holdReading() }
            let taken: Taken = buffer.withUnsafeReadableBytes { bytes in
                switch parser.step(bytes) {
                case .needMoreBytes: return .more
                case .frame(let frame):
                    guard isSealed else { return take(frame, in: bytes) ? .frame(frame.byteCount) : .broken }
                    guard let opened = FrameSeal.open(frame, in: bytes) else { return .damaged }
                    return take(opened, in: bytes) ? .frame(frame.byteCount) : .broken
                case .rejected, .failed: return .broken
                }
            }
            guard !isClosed else { return }
            switch taken {
            case .frame(let count):
                spokeAt = heardAt
                inbound!.moveReaderIndex(forwardBy: count)
                if inbound!.readableBytes == 0 { inbound = nil }
            case .more:
                if inbound!.readerIndex > 1 << 20 { inbound!.discardReadBytes() }
                return
            case .broken: return close(.stop(ReplicationStop(.protocolError, "a frame cannot be read")))
            case .damaged:
                shell.noteDamagedFrame(from: self)
                return close(.stop(ReplicationStop(.damagedRecord, "a frame was damaged on its way")))
            }
        }
    }

    /// False when the frame is not valid on this connection, which then ends.
    private func take(_ frame: Frame, in bytes: UnsafeRawBufferPointer) -> Bool {
        guard let type = frame.type, let payload = try? inflater.payload(of: frame) else { return false }
        if !isConnected { return takeConnectAnswer(type, payload) }
        guard isWelcome() else {
            refuse(WireError(.forbidden, "Permission denied: this user may not replicate any more"))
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
            shell.counters.received(wire: frame.byteCount)
            return shell.takeBatch(payload, owner: owner, offset: offset, from: self)
        }
        if type == .snapshotChunk {
            guard side == .upstream, let (header, bytes) = try? ChunkHeader.decode(payload) else { return false }
            shell.take(header, ByteBuffer(bytes: bytes), from: self)
            return true
        }
        do throws(MessageError) {
            shell.take(try ReplicationMessage(type, decoding: payload), from: self)
            return true
        } catch {
            return shell.takeOther(type, payload, requestID: frame.requestID, from: self)
        }
    }

    private func takeConnectAnswer(_ type: MessageType, _ payload: UnsafeRawBufferPointer) -> Bool {
        let answer = try? MessagePackValue(decoding: payload)
        guard type == .success else {
            shell.refused(self, answer?["error"]?.stringValue ?? type.name)
            return false
        }
        if case .uint(let id)? = answer?["node"] { peer = NodeID(rawValue: id) }
        if case .int(let id)? = answer?["node"] { peer = NodeID(rawValue: UInt64(bitPattern: id)) }
        peerName = answer?["name"]?.stringValue
        isSealed = answer?["seals"] == .bool(true)
        isConnected = true
        for message in waiting { message.writeFrame(into: scratch) }
        waiting.removeAll()
        flush()
        shell.connected(self)
        return true
    }

    private func holdReading() {
        guard !isReadingHeld, let context else { return }
        isReadingHeld = true
        _ = context.channel.setOption(.autoRead, value: false)
    }

    private func wasTaken(_ byteCount: Int) {
        untakenByteCount -= byteCount
        guard isReadingHeld, !isClosed, let context, untakenByteCount <= Self.untakenByteCountMax / 2 else { return }
        isReadingHeld = false
        _ = context.channel.setOption(.autoRead, value: true)
        takeFramesLater()
    }

    // MARK: Output

    func send(_ message: ReplicationMessage) {
        // Messages of a peer connection may be lost, so they are dropped when too many wait.
        guard !isClosed, side != .peer || untakenByteCount <= Self.untakenByteCountMax else { return }
        guard isConnected else {
            if waiting.count < Self.waitingCountMax { waiting.append(message) }
            return
        }
        message.writeFrame(into: scratch)
        flush()
    }

    /// Sends, and calls `whenTaken` when the socket has taken it, or has ended.
    func send(_ message: ReplicationMessage, whenTaken: @escaping @Sendable () -> Void) {
        guard !isClosed, isConnected, let context else { return whenTaken() }
        message.writeFrame(into: scratch)
        let taken = context.eventLoop.makePromise(of: Void.self)
        taken.futureResult.whenComplete { _ in whenTaken() }
        flush(taken)
    }

    /// An answer that is no replication message: for administrators.
    func answer(_ type: MessageType, _ value: MessagePackValue) {
        guard !isClosed else { return }
        let mark = scratch.beginFrame(type)
        value.encode(into: scratch)
        scratch.endFrame(mark)
        flush()
    }

    func refuse(_ error: WireError) {
        guard !isClosed else { return }
        scratch.writeErrorFrame(error)
        flush()
    }

    /// One WAL_BATCH; `records` are copied once more, into what the socket takes. Returns the bytes of its frame.
    func sendBatch(_ header: BatchHeader, records: UnsafeRawBufferPointer) -> Int {
        guard !isClosed else { return 0 }
        let byteCount = scratch.writeBatchFrame(header, records: records, isCompressed: takesCompressed)
        flush(counts: false)
        if scratch.capacityByteCount > 2 << 20 { scratch.removeAll(keepingCapacity: false) }
        return byteCount + (isSealed ? FrameSeal.byteCount : 0)
    }

    /// The IP address of the other end.
    var remoteAddress: String? { context?.channel.remoteAddress?.ipAddress }

    /// A piece of a snapshot; `whenTaken` as above. If the snapshot is gone, or cannot be read, the connection ends.
    func sendChunk(
        _ get: SnapshotGet, _ piece: Result<HeldCheckpoints.Piece?, any Error>, whenTaken: @escaping @Sendable () -> Void
    ) {
        guard !isClosed, let context else { return }
        guard let piece = try? piece.get() else { return close(.stop(ReplicationStop(.slotLost, "the snapshot is gone"))) }
        piece.writeFrame(for: get, into: scratch)
        let taken = context.eventLoop.makePromise(of: Void.self)
        taken.futureResult.whenComplete { _ in whenTaken() }
        flush(taken, counts: false)
        if scratch.capacityByteCount > 2 << 20 { scratch.removeAll(keepingCapacity: false) }
    }

    /// Hands what was written to the socket. With `counts` the bytes count against `untakenByteCountMax`.
    private func flush(_ taken: EventLoopPromise<Void>? = nil, counts: Bool = true) {
        guard let context, !scratch.isEmpty else {
            taken?.succeed()
            return
        }
        var buffer = context.channel.allocator.buffer(capacity: scratch.byteCount + FrameSeal.byteCount)
        if isSealed { FrameSeal.write(scratch.bytes, into: &buffer) } else { buffer.writeBytes(scratch.bytes) }
        scratch.removeAll(keepingCapacity: true)
        guard counts else { return context.writeAndFlush(wrapOutboundOut(buffer), promise: taken) }
        let byteCount = buffer.readableBytes
        untakenByteCount += byteCount
        let promise = taken ?? context.eventLoop.makePromise(of: Void.self)
        let bound = NIOLoopBound(self, eventLoop: context.eventLoop)
        promise.futureResult.whenComplete { _ in bound.value.wasTaken(byteCount) }
        context.writeAndFlush(wrapOutboundOut(buffer), promise: promise)
    }

    /// Closes the connection when everything was sent, or when that takes too long. The shell gets no more events from it.
    func close(_ reason: CloseReason) {
        guard !isClosed else { return }
        if case .stop(let stop) = reason, isConnected { send(.stop(stop)) }
        guard let context else { return forget() }
        let channel = context.channel
        let patience = shell.eventLoop.scheduleTask(in: Self.leaveTaking) { channel.close(promise: nil) }
        context.writeAndFlush(wrapOutboundOut(ByteBuffer())).whenComplete { _ in channel.close(promise: nil) }
        shell.takesLeave(channel, patience)
        forget()
    }
}
