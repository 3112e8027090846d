import NexaWire

extension NexaCollection {
    /// Makes an index, or finds an equal one that exists. Returns when the index is built, however long that takes. With
    /// `waits: false` it returns at once: the state may be `building`, and the node continues to build.
    @discardableResult
    public func createIndex(
        _ keys: [QueryOptions.Order], _ options: IndexOptions = IndexOptions(), waits: Bool = true
    ) async throws(NexaError) -> IndexDescription {
        guard let keys = keys.value else {
            throw client.failedWrite(NexaError(.validation, "An index must have at least one field"))
        }
        return try await createIndex(value: keys, options, waits: waits)
    }

    /// The same for fields with 1, -1 or `"2dsphere"`, as in `["kind": 1, "loc": "2dsphere"]`.
    @discardableResult
    public func createIndex(
        keys: Document, _ options: IndexOptions = IndexOptions(), waits: Bool = true
    ) async throws(NexaError) -> IndexDescription {
        try await createIndex(value: .document(keys), options, waits: waits)
    }

    private func createIndex(value keys: DocumentValue, _ options: IndexOptions, waits: Bool) async throws(NexaError)
        -> IndexDescription
    {
        var request = Request.createIndex(
            database: database, collection: name, keys: keys, name: options.name, unique: options.isUnique.trueOrNil,
            sparse: options.isSparse.trueOrNil, filters: options.filter, expireAfter: options.expireAfterSeconds,
            vector: options.vector.map { .document($0.document) }, text: options.text.map { .document($0.document) },
            wait: waits ? nil : false
        ).collated(options.collation)
        // The node gets less time than the client waits, so that its answer about the progress arrives in time.
        request.answerMilliseconds = Int(min((client.timeoutNanoseconds ?? 0) / 4_000_000, 1_000))
        while true {
            let index = try IndexDescription(await client.write(request).document())
            if index.state != .building || !waits { return index }
        }
    }

    /// Runs a query and answers its costs instead of its documents: `plan`, `documents_examined` and more.
    public func explain(
        _ filter: Document = [:], _ options: QueryOptions = QueryOptions()
    ) async throws(NexaError) -> Document {
        guard options.batchSize == nil else { throw NexaError(.validation, "explain takes no 'batchSize'") }
        return try await client.perform(request(filter, options).explained()).document()
    }

    /// The results of a pipeline of stages, one by one: `[["$match": [...]], ["$group": [...]]]`.
    /// With `anyOrder`, documents may enter it in any order unless a `$sort` asks for one.
    public func aggregate<Result: Codable & Sendable>(
        _ pipeline: [Document], as type: Result.Type = Document.self, hint: String? = nil, batchSize: Int? = nil,
        collation: Collation? = nil, anyOrder: Bool = false
    ) -> Cursor<Result> {
        let request = Request.aggregate(
            database: database, collection: name, pipeline: pipeline, hint: hint, anyOrder: anyOrder.trueOrNil
        ).collated(collation)
        return Cursor(client: client, request: request, batchSize: batchSize)
    }

    /// Runs a pipeline that ends in `$out` or `$merge`, and returns the number of documents written.
    /// It is not retried.
    @discardableResult
    public func materialize(_ pipeline: [Document], hint: String? = nil, collation: Collation? = nil, anyOrder: Bool = false)
        async throws(NexaError)
        -> Int
    {
        let request: Request = .materialize(
            database: database, collection: name, pipeline: pipeline, hint: hint, anyOrder: anyOrder.trueOrNil
        ).collated(
            collation)
        return try await client.write(request).document()["count"]?.intValue ?? 0
    }
}
