import NexaWire

// Operations on untyped documents by the name of the collection, for scripts and for programmers who know the other clients,
// and operations that concern no collection.

extension NexaClient {
    /// Throws if no node answers.
    public func ping() async throws(NexaError) { _ = try await perform(.ping()) }

    /// See ``NexaCollection/create(_:)``.
    @discardableResult
    public func create(_ collection: String, _ document: Document) async throws(NexaError) -> Document {
        try await self.collection(collection).create(document)
    }

    /// `get` of the collection.
    public func get(_ collection: String, _ key: some KeyConvertible) async throws(NexaError) -> Document? {
        try await self.collection(collection).get(key)
    }

    /// `update` of the collection.
    @discardableResult
    public func update(
        _ collection: String, _ key: some KeyConvertible, _ updates: Document, upsert: Bool = false, ifMatch: Int? = nil
    ) async throws(NexaError) -> Document? {
        try await self.collection(collection).update(key, updates, upsert: upsert, ifMatch: ifMatch)
    }

    /// `delete` of the collection.
    @discardableResult
    public func delete(_ collection: String, _ key: some KeyConvertible, ifMatch: Int? = nil) async throws(NexaError) -> Bool {
        try await self.collection(collection).delete(key, ifMatch: ifMatch)
    }

    /// See ``NexaCollection/query(_:_:)``.
    public func query(
        _ collection: String, _ filter: Document = [:], _ options: QueryOptions = QueryOptions()
    ) async throws(NexaError) -> [Document] {
        try await self.collection(collection).query(filter, options)
    }

    /// See ``NexaCollection/count(_:hint:collation:)``.
    public func count(_ collection: String, _ filter: Document = [:]) async throws(NexaError) -> Int {
        try await self.collection(collection).count(filter)
    }

    /// See ``NexaCollection/batchWrite(_:atomic:ordered:)``.
    @discardableResult
    public func batchWrite(
        _ collection: String, _ operations: [BatchOperation], atomic: Bool = true, ordered: Bool = true
    ) async throws(NexaError) -> BatchResult {
        try await self.collection(collection).batchWrite(operations, atomic: atomic, ordered: ordered)
    }

    /// See ``NexaCollection/vectorSearch(_:limit:filter:field:metric:)``.
    public func vectorSearch(
        _ collection: String, _ vector: Vector, limit: Int = 10, filter: Document = [:]
    ) async throws(NexaError) -> [VectorMatch<Document>] {
        try await self.collection(collection).vectorSearch(vector, limit: limit, filter: filter)
    }

    /// Executes a write of documents. The answer DUPLICATE is thrown as an error.
    func write(_ request: Request, deadline: UInt64? = nil) async throws(NexaError) -> Reply {
        let reply = try await perform(request, deadline: deadline)
        if reply.type == .duplicate { throw reply.refusal }
        return reply
    }
}
