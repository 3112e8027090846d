import NIOCore
import NexaWire

/// A collection whose documents are read and written as `Element`. A value type: creating one costs little, and it need not be
/// closed.
///
/// The node adds the fields `_id`, `_created_at` and `_updated_at` to every document. Declare those that you need.
public struct NexaCollection<Element: Codable & Sendable>: Sendable {
    public let client: NexaClient
    public let name: String
    /// Nil: the client's database.
    public var database: String?

    init(client: NexaClient, name: String) {
        self.client = client
        self.name = name
    }

    /// The same collection with another type of documents.
    public func of<Other: Codable & Sendable>(_ type: Other.Type) -> NexaCollection<Other> {
        var other = NexaCollection<Other>(client: client, name: name)
        other.database = database
        return other
    }

    // MARK: One document

    /// Stores a new document and answers it with the fields that the node added. The key is the document's `_id`, if it has
    /// one. If the key exists, the error is `duplicateKey`.
    @discardableResult
    public func create(_ element: Element) async throws(NexaError) -> Element {
        let request = Request.create(database: database, collection: name, data: try encodeNew(element))
        let stored: Document = try await client.write(request).document().withoutLeadingID
        if let document = stored as? Element { return document }
        return try stored.decode(Element.self)
    }

    /// Stores a new document and answers only its key, as text such as `Long('7')` if it is not a string.
    @discardableResult
    public func insert(_ element: Element) async throws(NexaError) -> String {
        guard let text: String = try await insertOne(element).keyText else {
            throw NexaError(.protocolViolation, "The response to CREATE has no id")
        }
        return text
    }

    /// Stores a new document and answers only its key, whatever its type.
    @discardableResult
    public func insertOne(_ element: Element) async throws(NexaError) -> DocumentValue {
        let request = Request.create(
            database: database, collection: name, data: try encodeNew(element), returning: "id")
        let id: DocumentValue = try await client.write(request).value()
        // A node that ignores `return` responds with the document, which has the server's times.
        guard let document: Document = id.documentValue, document["_created_at"] != nil else { return id }
        return document["_id"] ?? id
    }

    /// The document with `key`, or nil.
    public func get(_ key: some KeyConvertible) async throws(NexaError) -> Element? {
        let reply = try await client.perform(.read(database: database, collection: name, key: key.keyValue))
        return reply.isNotFound ? nil : try decode(reply)
    }

    /// The documents with `keys`, in that order; nil for each key without a document.
    public func getMany(_ keys: [some KeyConvertible]) async throws(NexaError) -> [Element?] {
        let keys: [DocumentValue] = keys.map { $0.keyValue }
        for key in keys { try Request.check(key: key) }
        let request = Request.multiRead(database: database, collection: name, keys: .array(keys))
        return try await client.perform(request).elements(of: Element?.self)
    }

    /// Sets the fields of `updates`, or executes its operators (`["$inc": ["visits": 1]]`), and answers the changed document;
    /// nil if there is none. With `ifMatch` it changes the document only at that revision; otherwise the error is `conflict`.
    @discardableResult
    public func update(
        _ key: some KeyConvertible, _ updates: Document, upsert: Bool = false, ifMatch: Int? = nil
    ) async throws(NexaError) -> Element? {
        let request = Request.update(
            database: database, collection: name, key: key.keyValue, updates: .document(updates), upsert: upsert.trueOrNil,
            ifMatch: ifMatch)
        let reply = try await client.write(request)
        return reply.isNotFound ? nil : try decode(reply)
    }

    /// Deletes a document. Answers whether there was one.
    @discardableResult
    public func delete(_ key: some KeyConvertible, ifMatch: Int? = nil) async throws(NexaError) -> Bool {
        let request = Request.delete(database: database, collection: name, key: key.keyValue, ifMatch: ifMatch)
        return try await client.write(request).type != .notFound
    }

    // MARK: Many documents

    /// All matches as an array. Use `find` for many documents: an answer that is too large here fails with `tooLarge`.
    public func query(_ filter: Document = [:], _ options: QueryOptions = QueryOptions()) async throws(NexaError) -> [Element] {
        var all: [Element] = []
        var cursor = find(filter, options)
        cursor.isList = true
        for try await element in cursor { all.append(element) }
        return all
    }

    /// The matches, one by one, received in chunks as the loop needs them.
    public func find(_ filter: Document = [:], _ options: QueryOptions = QueryOptions()) -> Cursor<Element> {
        Cursor(client: client, request: request(filter, options), batchSize: options.batchSize)
    }

    /// Number of matches.
    public func count(_ filter: Document = [:], hint: String? = nil, collation: Collation? = nil) async throws(NexaError) -> Int {
        let value = try await client.perform(
            .count(database: database, collection: name, filters: filter, hint: hint).collated(collation)
        ).value()
        guard let count = value.intValue ?? value.documentValue?["count"]?.intValue else {
            throw NexaError(.protocolViolation, "The response to COUNT has no count")
        }
        return count
    }

    /// The documents whose `field` is nearest to `vector`, best first.
    public func vectorSearch(
        _ vector: Vector, limit: Int = 10, filter: Document = [:], field: String? = nil, metric: VectorMetric? = nil
    ) async throws(NexaError) -> [VectorMatch<Element>] {
        try await vectorSearch(vector, VectorSearchOptions(limit: limit, filter: filter, field: field, metric: metric))
    }

    /// Creates all `elements`; atomic: all or none. Otherwise a failed one causes the error `bulkWrite`.
    @discardableResult
    public func createMany(
        _ elements: [Element], atomic: Bool = true, ordered: Bool = true
    ) async throws(NexaError) -> BatchResult {
        try checkOrder(atomic: atomic, ordered: ordered)
        let documents: EncodedValue
        do throws(NexaError) { documents = try EncodedValue(newDocuments: elements, keys) } catch {
            throw client.failedWrite(error)
        }
        let request = Request.batchWrite(
            database: database, collection: name, documents: documents, atomic: atomic, ordered: ordered)
        return try await write(batch: request)
    }

    /// Executes several operations in one request. `atomic`: all or none. `ordered`: the first failure stops the rest.
    /// If an operation of a batch that is not atomic fails, the error is `bulkWrite`.
    @discardableResult
    public func batchWrite(
        _ operations: [BatchOperation], atomic: Bool = true, ordered: Bool = true
    ) async throws(NexaError) -> BatchResult {
        try await batchWrite(guarded: operations.map { GuardedOperation($0) }, atomic: atomic, ordered: ordered)
    }

    /// Executes operations that can have conditions. An operation whose document does not meet them fails with `conflict`.
    @discardableResult
    public func batchWrite(
        guarded operations: [GuardedOperation], atomic: Bool = true, ordered: Bool = true
    ) async throws(NexaError) -> BatchResult {
        try checkOrder(atomic: atomic, ordered: ordered)
        do throws(NexaError) { for operation in operations { try operation.check() } } catch { throw client.failedWrite(error) }
        let items = EncodedValue(.array(operations.map { .document($0.document) }))
        let request = Request.batchWrite(
            database: database, collection: name, operations: items, atomic: atomic, ordered: ordered)
        return try await write(batch: request)
    }

    private func write(batch request: Request) async throws(NexaError) -> BatchResult {
        let result = BatchResult(try await client.write(request).document())
        if let error: NexaError = result.error { throw client.failedWrite(error) }
        return result
    }

    func encode(_ element: Element) throws(NexaError) -> EncodedValue {
        do throws(NexaError) { return try EncodedValue(document: element) } catch { throw client.failedWrite(error) }
    }

    var keys: KeyGenerator { KeyGenerator(isVerbatim: client.configuration.isVerbatim) }

    func request(_ filter: Document, _ options: QueryOptions) -> Request {
        var request: Request = .query(database: database, collection: name, filter, options)
        if options.projection != nil, options.projectionDocument != nil {
            request.refusal = NexaError(.validation, "Give either 'projection' or 'projectionDocument', not both")
        }
        return request
    }

    private func checkOrder(atomic: Bool, ordered: Bool) throws(NexaError) {
        guard atomic, !ordered else { return }
        throw client.failedWrite(
            NexaError(.validation, "'ordered: false' needs 'atomic: false': an atomic batch writes all or nothing"))
    }

    private func encodeNew(_ element: Element) throws(NexaError) -> EncodedValue {
        do throws(NexaError) { return try EncodedValue(newDocument: element, keys) } catch { throw client.failedWrite(error) }
    }

    private func decode(_ reply: Reply) throws(NexaError) -> Element { try reply.decode(Element.self) }
}
