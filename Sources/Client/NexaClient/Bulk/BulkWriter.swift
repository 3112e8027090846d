import Logging
import NexaWire

/// Writes many documents: gathers them into batches and sends several batches at the same time.
///
/// `put` and `create` wait while `concurrency` batches are unanswered, so memory is bounded by one batch more than that,
/// however fast the application adds documents. If a node is too busy for a batch, the client tries it again, and while a node
/// asks for slower writes the client delays its batches. Batches are not atomic. Call `finish` at the end, which
/// throws if documents failed.
///
/// Writes of one key are applied in the order of adding. Batches can overtake each other, so two
/// unanswered ones never share a key, and none follows one that may still be applied.
public actor BulkWriter<Element: Codable & Sendable> {
    public struct Options: Sendable {
        /// Largest number of documents in a batch.
        public var batchCount = 1000
        /// The encoded size at which a batch is sent.
        public var batchByteCount = 1 << 20
        /// Batches that may be unanswered at the same time.
        public var concurrency = 4

        public init() {}
    }

    public struct Failure: Sendable {
        /// The index of the document in the order of adding, from 0.
        public let index: Int
        public let error: NexaError
    }

    /// The result for all documents that were added.
    public struct Summary: Sendable {
        /// Documents that the node acknowledged.
        public var acknowledged = 0
        /// The first 10,000 documents that failed.
        public var failures: [Failure] = []
        /// Number of all documents that failed.
        public var failureCount = 0
    }

    private struct Batch: Sendable {
        let request: Request
        let indices: Range<Int>
        let keyHashes: Set<Int>
    }

    private static var keptFailureCountMax: Int { 10_000 }

    private let collection: NexaCollection<Element>
    private let options: Options
    private let output = OutputBytes(capacity: 64 << 10)
    private var gatheredCount = 0
    private var nextIndex = 0
    /// A collision only delays a batch.
    private var gatheredKeyHashes: Set<Int> = []
    private var queued: [Batch] = []
    /// The key hashes of each unanswered batch, by the index of its first document.
    private var underWay: [Int: Set<Int>] = [:]
    /// Set by a batch with an unknown outcome.
    private var hasStopped: Bool = false
    private var waiting: [UnsafeContinuation<Void, Never>] = []
    /// The result for the batches that are answered.
    public private(set) var summary = Summary()

    init(_ collection: NexaCollection<Element>, _ options: Options) {
        precondition(options.batchCount > 0 && options.batchByteCount > 0 && options.concurrency > 0, "limits must be positive")
        self.collection = collection
        self.options = options
    }

    deinit {
        let count: Int = gatheredCount
        guard count > 0 else { return }
        collection.client.logger.warning("\(count) documents were not written: a bulk writer ended without finish()")
    }

    /// Adds a document that is created, or replaces the one with its key. Throws when it cannot be encoded.
    public func put(_ element: Element) async throws(NexaError) { try await add("put", element) }

    /// Adds a document that is created; a key that exists is a failure.
    public func create(_ element: Element) async throws(NexaError) { try await add("create", element) }

    private func add(_ operation: String, _ element: Element) async throws(NexaError) {
        guard collection.client.scope == nil else {
            throw collection.client.failedWrite(.unsupportedInTransaction("A bulk writer"))
        }
        let start = output.byteCount
        output.writeMapHeader(2)
        output.writeString("op")
        output.writeString(operation)
        output.writeString("data")
        let documentStart: Int = output.byteCount
        do throws(NexaError) {
            try collection.keys.encodeNew(element, into: output)
        } catch {
            output.truncate(to: start)
            throw error
        }
        if let hash: Int = Self.keyHash(of: UnsafeRawBufferPointer(rebasing: output.bytes[documentStart...])) {
            gatheredKeyHashes.insert(hash)
        }
        gatheredCount += 1
        nextIndex += 1
        if gatheredCount >= options.batchCount || output.byteCount >= options.batchByteCount { await send() }
    }

    /// Equal for keys that the node takes for one; nil if the node generates the key.
    private static func keyHash(of document: UnsafeRawBufferPointer) -> Int? {
        guard var reader = Document.find("_id", in: document), let id = try? reader.readRawValue() else { return nil }
        return DocumentKey.withKey(of: id) { (key: UnsafeRawBufferPointer?) -> Int? in
            guard let key else { return nil }
            var hasher = Hasher()
            hasher.combine(bytes: key)
            return hasher.finalize()
        }
    }

    /// Sends the last batch and waits until all batches are answered. If documents failed, the error
    /// is `bulkWrite`, whose `partialResult` lists them by their index in the order of adding.
    @discardableResult
    public func finish() async throws(NexaError) -> Summary {
        if gatheredCount > 0 { await send() }
        while !underWay.isEmpty { await oneSettled() }
        let failures: [BatchResult.Failure] = summary.failures.map { BatchResult.Failure(index: $0.index, error: $0.error) }
        let result = BatchResult(count: summary.acknowledged, failures: failures.sorted { $0.index < $1.index })
        if let error: NexaError = result.error { throw error }
        return summary
    }

    /// Queues the gathered documents as one batch, and waits until it is sent.
    private func send() async {
        let request = Request.batchWrite(
            database: collection.database, collection: collection.name,
            operations: EncodedValue(elements: output.bytes, count: gatheredCount), atomic: false, ordered: false)
        let first: Int = nextIndex - gatheredCount
        queued.append(Batch(request: request, indices: first..<nextIndex, keyHashes: gatheredKeyHashes))
        output.removeAll()
        gatheredCount = 0
        gatheredKeyHashes = Set(minimumCapacity: gatheredKeyHashes.count)
        startBatches()
        while let next: Batch = queued.first, next.indices.lowerBound <= first { await oneSettled() }
    }

    /// Starts queued batches in their order. One stays queued only while another is unanswered.
    private func startBatches() {
        while let batch: Batch = queued.first, underWay.count < options.concurrency,
            underWay.values.allSatisfy({ $0.isDisjoint(with: batch.keyHashes) })
        {
            queued.removeFirst()
            underWay[batch.indices.lowerBound] = batch.keyHashes
            Task { await self.write(batch) }
        }
    }

    private func write(_ batch: Batch) async {
        do throws(NexaError) {
            if hasStopped {
                throw NexaError(.cancelled, "The writer has stopped at a batch with an unknown outcome", code: "NOT_TRIED")
            }
            let result = BatchResult(try await collection.client.write(batch.request).document())
            settled(batch, result.failures)
        } catch {
            if error.kind == .unknownOutcome { hasStopped = true }
            settled(batch, (0..<batch.indices.count).map { BatchResult.Failure(index: $0, error: error) })
        }
    }

    private func oneSettled() async {
        await withUnsafeContinuation { waiting.append($0) }
    }

    private func settled(_ batch: Batch, _ failures: [BatchResult.Failure]) {
        let first: Int = batch.indices.lowerBound
        underWay[first] = nil
        summary.acknowledged += batch.indices.count - failures.count
        summary.failureCount += failures.count
        for failure in failures.prefix(Self.keptFailureCountMax - summary.failures.count) {
            summary.failures.append(Failure(index: first + failure.index, error: failure.error))
        }
        startBatches()
        let woken = waiting
        waiting = []
        for continuation in woken { continuation.resume() }
    }
}

extension NexaCollection {
    /// A writer for many documents.
    public func bulkWriter(_ options: BulkWriter<Element>.Options = .init()) -> BulkWriter<Element> { BulkWriter(self, options) }
}
