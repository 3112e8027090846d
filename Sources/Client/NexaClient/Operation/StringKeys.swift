// The operations by key for a parameter of the type `String`. Unlike their generic forms, they take
// an implicit member and an empty array literal, and can be referred to as functions.

extension NexaCollection {
    /// The document with `key`, or nil.
    public func get(_ key: String) async throws(NexaError) -> Element? { try await get(key.keyValue) }

    /// The documents with `keys`, in that order; nil for each key without a document.
    public func getMany(_ keys: [String]) async throws(NexaError) -> [Element?] { try await getMany(keys.map(\.keyValue)) }

    /// Changes a document and answers the result; nil if there is none.
    @discardableResult
    public func update(
        _ key: String, _ updates: Document, upsert: Bool = false, ifMatch: Int? = nil
    ) async throws(NexaError) -> Element? {
        try await update(key.keyValue, updates, upsert: upsert, ifMatch: ifMatch)
    }

    /// Deletes a document. Answers whether there was one.
    @discardableResult
    public func delete(_ key: String, ifMatch: Int? = nil) async throws(NexaError) -> Bool {
        try await delete(key.keyValue, ifMatch: ifMatch)
    }

    /// The documents whose vectors are nearest to that of the document with the key `key`.
    public func vectorSearch(
        like key: String, _ options: VectorSearchOptions = VectorSearchOptions()
    ) async throws(NexaError) -> [VectorMatch<Element>] {
        try await vectorSearch(like: key.keyValue, options)
    }
}

extension NexaClient {
    /// `get` of the collection.
    public func get(_ collection: String, _ key: String) async throws(NexaError) -> Document? {
        try await get(collection, key.keyValue)
    }

    /// `update` of the collection.
    @discardableResult
    public func update(
        _ collection: String, _ key: String, _ updates: Document, upsert: Bool = false, ifMatch: Int? = nil
    ) async throws(NexaError) -> Document? {
        try await update(collection, key.keyValue, updates, upsert: upsert, ifMatch: ifMatch)
    }

    /// `delete` of the collection.
    @discardableResult
    public func delete(_ collection: String, _ key: String, ifMatch: Int? = nil) async throws(NexaError) -> Bool {
        try await delete(collection, key.keyValue, ifMatch: ifMatch)
    }
}
