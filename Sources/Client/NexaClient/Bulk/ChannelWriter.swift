import NexaRouting
import NexaWire

/// Writes the records of a source exactly once, through an ingest channel.
///
/// Continue the source after ``offset``, add the writes of each record, and call ``advance(to:)``
/// with its position. A batch ends only there, and is committed together with that offset. Call
/// ``flush()`` when the source is idle, and ``finish()`` at its end. A failed batch ends the writer:
/// open the channel again. One task uses a writer at a time.
public final class ChannelWriter<Element: Codable & Sendable> {
    public struct Options: Sendable {
        /// The collection that receives rejected records. Without it, the first one ends the writer.
        public var deadLetters: String?
        /// The number of items, and the encoded size, at which a batch is sent.
        public var batchCount: Int = 1000
        public var batchByteCount: Int = 1 << 20
        /// Batches that may be unacknowledged at the same time.
        public var concurrency: Int = 4

        public init(deadLetters: String? = nil) { self.deadLetters = deadLetters }
    }

    /// A prefix of what is buffered.
    private struct Extent {
        var (operationCount, operationByteCount): (Int, Int) = (0, 0)
        var (rejectedCount, rejectedByteCount): (Int, Int) = (0, 0)

        var count: Int { operationCount + rejectedCount }
        var byteCount: Int { operationByteCount + rejectedByteCount }
    }

    private static var itemCountMax: Int { 100_000 }

    private let collection: NexaCollection<Element>
    private let name: String
    private let owner: Int
    private let options: Options
    private let frameByteCountMax: Int
    private let pipeline: ChannelPipeline
    private let (operations, rejections): (OutputBytes, OutputBytes) = (OutputBytes(capacity: 64 << 10), OutputBytes())
    private var buffered = Extent()
    /// What `advance` has covered, and its offset.
    private var advanced: (extent: Extent, offset: String)?
    /// Records without items count towards a batch, so that their offsets are committed too.
    private var emptyRecordCount: Int = 0
    /// The operations of each record that has any.
    private var recordSizes: [Int] = []
    private var sequence: Int = 0
    private var inFlight: [Task<Void, Never>] = []

    fileprivate init(_ collection: NexaCollection<Element>, _ name: String, _ options: Options, opened: Document)
        throws(NexaError)
    {
        guard let owner = opened["owner"]?.intValue else {
            throw NexaError(.protocolViolation, "A response to OPEN_CHANNEL without owner")
        }
        (self.collection, self.name, self.options, self.owner) = (collection, name, options, owner)
        let cluster: Topology = collection.client.router.owner(of: collection.database)
        frameByteCountMax = cluster.choose(.write)?.hello.frameByteCountMax ?? 16 << 20
        pipeline = ChannelPipeline(collection.client, opened: opened)
    }

    /// The last committed offset; nil if there is none.
    public var offset: String? { pipeline.progress.offset }
    /// The items and the dead letters that the channel has committed since its creation.
    public var writtenCount: Int { pipeline.progress.writtenCount }
    public var rejectedCount: Int { pipeline.progress.rejectedCount }

    /// Adds a document that is created. A call that throws adds nothing.
    public func create(_ element: Element) throws(NexaError) { try add("create", element) }

    /// Adds a document that is created, or replaces the one with its key.
    public func put(_ element: Element) throws(NexaError) { try add("put", element) }

    /// Adds any operation, by default on the channel's collection.
    public func add(_ operation: BatchOperation, collection: String? = nil) throws(NexaError) {
        try add(GuardedOperation(operation), collection: collection)
    }

    /// Adds an operation with conditions, or with a key that is not a string.
    public func add(_ operation: GuardedOperation, collection: String? = nil) throws(NexaError) {
        try operation.check()
        var document: Document = operation.document
        if let collection { document["collection"] = .string(collection) }
        try append(to: operations) { document.write(into: operations) }
    }

    /// Adds a dead letter for a record that cannot be turned into a write.
    public func reject(_ record: DocumentValue, reason: String) throws(NexaError) {
        guard options.deadLetters != nil else { throw NexaError(.validation, "reject needs the option deadLetters") }
        let letter: Document = ["record": record, "error": .string(reason)]
        try append(to: rejections) { letter.write(into: rejections) }
    }

    /// Declares that all items so far came from the source up to `offset`. Waits while
    /// `concurrency` batches are unacknowledged.
    public nonisolated(nonsending) func advance(to offset: String) async throws(NexaError) {
        try pipeline.check()
        guard offset.utf8.count <= 4096 else { throw NexaError(.validation, "An offset has at most 4096 bytes") }
        if buffered.byteCount > byteCountMax || buffered.count > Self.itemCountMax { try await send() }
        if buffered.count == advanced?.extent.count ?? 0 { emptyRecordCount += 1 }
        let size: Int = buffered.operationCount - (advanced?.extent.operationCount ?? 0)
        if size > 0, options.deadLetters != nil { recordSizes.append(size) }
        advanced = (buffered, offset)
        if buffered.count + emptyRecordCount >= options.batchCount || buffered.byteCount >= byteCountMax { try await send() }
    }

    /// Commits everything up to the last ``advance(to:)``.
    public nonisolated(nonsending) func flush() async throws(NexaError) {
        try await send()
        try await wait(leaving: 0)
    }

    /// Flushes, and throws if items were added after the last ``advance(to:)``.
    public nonisolated(nonsending) func finish() async throws(NexaError) {
        try await flush()
        guard buffered.count > 0 else { return }
        throw NexaError(.validation, "\(buffered.count) items were added after the last advance(to:), and are not written")
    }

    /// The rest of a frame is for the offset and the names.
    private var recordByteCountMax: Int { frameByteCountMax - (8 << 10) }
    private var byteCountMax: Int { min(options.batchByteCount, recordByteCountMax) }

    private func add(_ operation: StaticString, _ element: Element) throws(NexaError) {
        try append(to: operations) { () throws(NexaError) in
            operations.writeMapHeader(2)
            operations.writeString("op")
            operations.writeString(operation)
            operations.writeString("data")
            try collection.keys.encodeNew(element, into: operations)
        }
    }

    private func append(to output: OutputBytes, _ write: () throws(NexaError) -> Void) throws(NexaError) {
        try pipeline.check()
        let start: Int = output.byteCount
        do throws(NexaError) {
            try write()
            let before: Extent = advanced?.extent ?? Extent()
            guard operations.byteCount + rejections.byteCount - before.byteCount <= recordByteCountMax,
                buffered.count - before.count < Self.itemCountMax
            else {
                throw NexaError(.tooLarge, "The items since the last advance(to:) exceed max-frame or \(Self.itemCountMax) items")
            }
        } catch {
            output.truncate(to: start)
            throw error
        }
        if output === operations { buffered.operationCount += 1 } else { buffered.rejectedCount += 1 }
        (buffered.operationByteCount, buffered.rejectedByteCount) = (operations.byteCount, rejections.byteCount)
    }

    /// Sends what `advance` has covered.
    private nonisolated(nonsending) func send() async throws(NexaError) {
        guard let (extent, offset) = advanced else { return }
        try await wait(leaving: pipeline.takeGap() ? 0 : options.concurrency - 1)
        sequence += 1
        var request = Request.channelWrite(
            database: collection.database, collection: collection.name, name: name, owner: owner, sequence: sequence,
            sourceOffset: offset, operations: Self.take(extent.operationCount, extent.operationByteCount, from: operations),
            deadLetters: options.deadLetters)
        if recordSizes.contains(where: { $0 > 1 }) { request.add("record_sizes", .array(recordSizes.map { .int(Int64($0)) })) }
        recordSizes.removeAll(keepingCapacity: true)
        request.add("rejected", encoded: Self.take(extent.rejectedCount, extent.rejectedByteCount, from: rejections))
        buffered = Extent(
            operationCount: buffered.operationCount - extent.operationCount, operationByteCount: operations.byteCount,
            rejectedCount: buffered.rejectedCount - extent.rejectedCount, rejectedByteCount: rejections.byteCount)
        (advanced, emptyRecordCount) = (nil, 0)
        inFlight.append(pipeline.start(request, sequence: sequence, after: inFlight.last))
    }

    private static func take(_ count: Int, _ byteCount: Int, from output: OutputBytes) -> EncodedValue? {
        guard count > 0 else { return nil }
        defer { output.removeFirst(byteCount) }
        return EncodedValue(elements: UnsafeRawBufferPointer(rebasing: output.bytes[..<byteCount]), count: count)
    }

    private nonisolated(nonsending) func wait(leaving count: Int) async throws(NexaError) {
        while inFlight.count > count {
            await withTaskCancellationHandler { [first = inFlight[0]] in
                await first.value
            } onCancel: { [inFlight] in
                for task in inFlight { task.cancel() }
            }
            inFlight.removeFirst()
        }
        try pipeline.check()
    }
}

extension NexaCollection {
    /// Opens an ingest channel of this collection, and fences its previous writer.
    public func channel(
        _ name: String, _ options: ChannelWriter<Element>.Options = .init()
    ) async throws(NexaError) -> sending ChannelWriter<Element> {
        guard client.scope == nil else { throw client.failedWrite(.unsupportedInTransaction("A channel")) }
        guard options.batchCount > 0, options.batchByteCount > 0, options.concurrency > 0 else {
            throw NexaError(.validation, "batchCount, batchByteCount and concurrency must be positive")
        }
        let opened: Document = try await client.write(.openChannel(database: database, collection: self.name, name: name))
            .document()
        return try ChannelWriter(self, name, options, opened: opened)
    }
}
