import NexaWire

/// Writes many documents: gathers them into batches and sends several batches at the same time.
///
/// `put` and `create` wait while `concurrency` batches are unanswered, so memory is bounded by one batch more than that,
/// however fast the application adds documents. If a node is too busy for a batch, the client tries it again, and while a node
/// asks for slower writes the client delays its batches. Batches are not atomic: the summary lists the documents that failed by
/// their index in the order of adding. Call `finish` at the end.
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

    private static var keptFailureCountMax: Int { 10_000 }

    private let collection: NexaCollection<Element>
    private let options: Options
    private let output = OutputBytes(capacity: 64 << 10)
    private var gatheredCount = 0
    private var nextIndex = 0
    private var batchesUnderWay = 0
    private var waiting: [UnsafeContinuation<Void, Never>] = []
    private var summary = Summary()

    init(_ collection: NexaCollection<Element>, _ options: Options) {
        precondition(options.batchCount > 0 && options.batchByteCount > 0 && options.concurrency > 0, "limits must be positive")
        self.collection = collection
        self.options = options
    }

    /// Adds a document that is created, or replaces the one with its key. Throws when it cannot be encoded.
    public func put(_ element: Element) async throws(NexaError) { try await add("put", element) }

    /// Adds a document that is created; a key that exists is a failure.
    public func create(_ element: Element) async throws(NexaError) { try await add("create", element) }

    private func add(_ operation: String, _ element: Element) async throws(NexaError) {
        guard collection.client.scope == nil else { throw .unsupportedInTransaction("A bulk writer") }
        let start = output.byteCount
        output.writeMapHeader(2)
        output.writeString("op")
        output.writeString(operation)
        output.writeString("data")
        do throws(NexaError) {
            try Request.encodeNewDocument(element, into: output)
        } catch {
            output.truncate(to: start)
            throw error
        }
        gatheredCount += 1
        nextIndex += 1
        if gatheredCount >= options.batchCount || output.byteCount >= options.batchByteCount { await send() }
    }

    /// Sends the last batch and waits until all batches are answered.
    @discardableResult
    public func finish() async -> Summary {
        if gatheredCount > 0 { await send() }
        while batchesUnderWay > 0 { await oneSettled() }
        return summary
    }

    /// Sends the gathered documents as one batch, after waiting until fewer than `concurrency` batches are unanswered.
    private func send() async {
        let count = gatheredCount
        let first = nextIndex - count
        let request = Request.batchWrite(
            database: collection.database, collection: collection.name,
            operations: EncodedValue(elements: output.bytes, count: count), atomic: false, ordered: false)
        output.removeAll()
        gatheredCount = 0
        while batchesUnderWay >= options.concurrency { await oneSettled() }
        batchesUnderWay += 1
        let client = collection.client
        Task { [request] in
            do throws(NexaError) {
                let result = BatchResult(try await client.write(request).document())
                self.settled(count, first, result.failures.map { ($0.index, $0.error) })
            } catch {
                self.settled(count, first, (0..<count).map { ($0, error) })
            }
        }
    }

    private func oneSettled() async {
        await withUnsafeContinuation { waiting.append($0) }
    }

    private func settled(_ count: Int, _ first: Int, _ failures: [(index: Int, error: NexaError)]) {
        batchesUnderWay -= 1
        summary.acknowledged += count - failures.count
        summary.failureCount += failures.count
        for failure in failures.prefix(Self.keptFailureCountMax - summary.failures.count) {
            summary.failures.append(Failure(index: first + failure.index, error: failure.error))
        }
        let woken = waiting
        waiting = []
        for continuation in woken { continuation.resume() }
    }
}

extension NexaCollection {
    /// A writer for many documents.
    public func bulkWriter(_ options: BulkWriter<Element>.Options = .init()) -> BulkWriter<Element> { BulkWriter(self, options) }
}
