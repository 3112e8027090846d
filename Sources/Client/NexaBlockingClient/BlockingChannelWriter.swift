import NexaWire

/// The tools' writer of an ingest channel (docs/reference/protocol.md), whose offsets are numbers.
///
/// Batches are pipelined, and kept until they are acknowledged, so that a new connection can send
/// them again. A batch is atomic: if the node rejects items, nothing is written, and the caller
/// learns of them before the batch is sent again without them. So no rejection is lost with a
/// response, and no collection of dead letters is needed. Confined to one thread.
package final class BlockingChannelWriter {
    /// The request field that holds the items.
    package enum ItemKind: String, Sendable { case documents, operations }

    package struct Rejection {
        /// The item's place among those that are left in its batch.
        package let index: Int
        package let reason: Refusal
    }

    /// The outcome for the oldest batch that is not committed.
    package enum Response {
        case committed(isSlowDown: Bool)
        /// In ascending order. The next `send` or `receive` repeats the batch without these items.
        case rejected([Rejection])
    }

    private struct Batch {
        var items: OutputBytes
        var count: Int
        let offset: UInt64
    }

    /// Other requests may use it while no batch is in flight.
    package let leader: LeaderConnection
    private let name: String
    /// Of every request.
    private let fields: [MessagePackValue.Entry]
    private let kind: ItemKind
    private var owner: MessagePackValue?
    /// The number of the last acknowledged batch. Those of `pending` follow it.
    private var sequence: Int64 = 0
    private var pending: [Batch] = []
    private var spareBuffers: [OutputBytes] = []
    /// The connection that has the first `sentCount` pending batches. Their responses follow
    /// `staleCount` others, to requests that were pipelined behind a refused one.
    private var carrier: ClientConnection?
    private var sentCount: Int = 0
    private var staleCount: Int = 0

    /// The committed offset; nil if the channel has no batch.
    package private(set) var offset: UInt64?
    /// The items that the channel has committed since its creation.
    package private(set) var writtenCount: Int64 = 0
    /// Whether this writer has committed an item, or may have done so without a response.
    package private(set) var mayHaveWritten: Bool = false

    /// - Parameter leader: Must ask for the feature `import`.
    /// - Parameter target: The database, the collection and the options of a write.
    package init(_ leader: LeaderConnection, name: String, target: [MessagePackValue.Entry], kind: ItemKind = .documents) {
        self.leader = leader
        self.name = name
        self.kind = kind
        fields = target + [.init("name", .string(name))]
    }

    package var isOpen: Bool { owner != nil }

    /// Fences the previous owner, so that `offset` is final. Creates a missing channel and collection.
    package func open() throws(ClientError) {
        precondition(pending.isEmpty, "the batches belong to the previous owner")
        let opened: MessagePackValue = try leader.perform { connection throws(ClientError) in
            try Self.requireImport(of: connection)
            return try connection.request(.openChannel, .map(fields)).payload
        }
        guard let token = opened["owner"], let written = opened["written"]?.intValue, written >= 0 else { throw Self.malformed }
        owner = token
        sequence = 0
        writtenCount = written
        offset = opened["source_offset"]?.stringValue.flatMap { UInt64($0) }
    }

    /// The channel need not be open, or exist.
    package func drop() throws(ClientError) {
        precondition(pending.isEmpty, "responses are outstanding")
        _ = try leader.perform { connection throws(ClientError) in try connection.request(.dropChannel, .map(fields)) }
        owner = nil
    }

    /// Sends a batch without waiting for its response.
    /// - Parameter items: `count` values of MessagePack, without the header of an array.
    package func send(_ items: UnsafeRawBufferPointer, count: Int, offset: UInt64) throws(ClientError) {
        precondition(isOpen, "a batch needs an owner")
        let buffer: OutputBytes = spareBuffers.popLast() ?? OutputBytes(capacity: items.count + 1)
        buffer.removeAll()
        buffer.append(items)
        pending.append(Batch(items: buffer, count: count, offset: offset))
        try leader.retrying { connection throws(ClientError) in
            try notingDoubt { () throws(ClientError) in try transmit(over: connection) }
        }
    }

    package func receive() throws(ClientError) -> Response {
        precondition(!pending.isEmpty, "no batch awaits a response")
        return try leader.perform { connection throws(ClientError) in
            try notingDoubt { () throws(ClientError) in
                try transmit(over: connection)
                return try read(from: connection)
            }
        }
    }

    /// A node without the feature reports only the first rejected item, and changes some fields.
    private static func requireImport(of connection: ClientConnection) throws(ClientError) {
        guard connection.hello.features.contains("import") else {
            let message: String = "The node \(connection.endpoint) is older than this tool: upgrade the nodes first"
            throw .refused(Refusal(payload: ["code": "UNSUPPORTED", "error": .string(message)]))
        }
    }

    private func notingDoubt<R>(_ body: () throws(ClientError) -> R) throws(ClientError) -> R {
        do throws(ClientError) {
            return try body()
        } catch {
            if error.code == nil || error.code == "STORAGE_FAILED" || RetryPolicy.bulkWrite.retries(error) {
                mayHaveWritten = true
            }
            throw error
        }
    }

    private func transmit(over connection: ClientConnection) throws(ClientError) {
        if connection !== carrier {
            // The channel stays open across a failover or a move, which may lead to an older node.
            try Self.requireImport(of: connection)
            carrier = connection
            sentCount = 0
            staleCount = 0
        }
        while sentCount < pending.count {
            connection.enqueue(.channelWrite) { write(pending[sentCount], sequence + Int64(sentCount) + 1, into: $0) }
            sentCount += 1
        }
        try connection.flush()
    }

    private func write(_ batch: Batch, _ sequence: Int64, into output: OutputBytes) {
        let own: [MessagePackValue.Entry] = [
            .init("owner", owner ?? .null), .init("sequence", .int(sequence)),
            .init("source_offset", .string(String(batch.offset))), .init("all_errors", true),
        ]
        output.writeMapHeader(fields.count + own.count + 1)
        for entry in fields + own {
            entry.key.encode(into: output)
            entry.value.encode(into: output)
        }
        output.writeString(kind.rawValue)
        output.writeArrayHeader(batch.count)
        output.append(batch.items.bytes)
    }

    private func read(from connection: ClientConnection) throws(ClientError) -> Response {
        while staleCount > 0 {
            _ = try connection.receiveRaw()
            staleCount -= 1
        }
        let reply: RawReply = try connection.receiveRaw()
        guard let payload = try? MessagePackValue(decoding: reply.payload) else { throw Self.malformed }
        if reply.type == .success {
            try acknowledge(payload)
            return .committed(isSlowDown: reply.isSlowDown)
        }
        guard reply.type == .error else { throw .protocolViolation("\(reply.type.name) in response to CHANNEL_WRITE") }
        staleCount = sentCount - 1
        sentCount = 0
        if let errors = payload["errors"] { return .rejected(try removeRejected(errors)) }
        // A connection executes batches in order, so CHANNEL_GAP means that a failover has rolled some back.
        throw .refused(Refusal(payload: payload))
    }

    /// The response to a repeated batch describes the channel, which may have later ones.
    private func acknowledge(_ response: MessagePackValue) throws(ClientError) {
        guard let last = response["sequence"]?.intValue, last > sequence, last - sequence <= pending.count,
            let written = response["written"]?.intValue, written >= writtenCount,
            written - writtenCount == pending.prefix(Int(last - sequence)).reduce(0, { $0 + $1.count })
        else { throw .protocolViolation("the channel '\(name)' does not account for the items that were sent") }
        let batch: Batch = pending.removeFirst()
        sentCount -= 1
        sequence += 1
        offset = batch.offset
        writtenCount += Int64(batch.count)
        mayHaveWritten = mayHaveWritten || batch.count > 0
        spareBuffers.append(batch.items)
    }

    /// A batch that loses all its items is still sent, because later ones have their numbers.
    private func removeRejected(_ errors: MessagePackValue) throws(ClientError) -> [Rejection] {
        var rejections: [Rejection] = []
        for error in errors.arrayValue ?? [] {
            guard let index = error["index"]?.intValue, index > rejections.last?.index ?? -1, index < pending[0].count else {
                throw Self.malformed
            }
            rejections.append(Rejection(index: Int(index), reason: Refusal(payload: error)))
        }
        guard !rejections.isEmpty else { throw Self.malformed }
        let rejected: Set<Int> = Set(rejections.map(\.index))
        let kept: OutputBytes = OutputBytes(capacity: pending[0].items.byteCount + 1)
        var reader: MessagePackReader = MessagePackReader(pending[0].items.bytes)
        for index in 0..<pending[0].count {
            guard let item = try? reader.readRawValue() else { preconditionFailure("a batch has `count` items") }
            if !rejected.contains(index) { kept.append(item) }
        }
        pending[0].items = kept
        pending[0].count -= rejections.count
        return rejections
    }

    private static var malformed: ClientError { .protocolViolation("malformed response about a channel") }
}
