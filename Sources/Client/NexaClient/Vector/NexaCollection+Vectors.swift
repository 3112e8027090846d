import NexaWire

extension NexaCollection {
    /// The documents whose vectors are nearest to `vector`, best first.
    public func vectorSearch(_ vector: Vector, _ options: VectorSearchOptions) async throws(NexaError) -> [VectorMatch<Element>] {
        try await search(request(options, vector: vector))
    }

    /// The documents whose vectors are nearest to that of the document with the key `key`.
    public func vectorSearch(
        like key: some KeyConvertible, _ options: VectorSearchOptions = VectorSearchOptions()
    ) async throws(NexaError) -> [VectorMatch<Element>] {
        try Request.check(key: key.keyValue)
        return try await search(request(options, like: key.keyValue))
    }

    /// Several searches in one request: the matches of each vector, in the same order.
    public func vectorSearch(
        each vectors: [Vector], _ options: VectorSearchOptions = VectorSearchOptions()
    ) async throws(NexaError) -> [[VectorMatch<Element>]] {
        let request = request(options, vectors: vectors)
        return try await client.perform(request).elements(of: [Hit<Element>].self).map { $0.map(\.match) }
    }

    /// Runs a vector search and answers its costs instead of its documents. `check`: also runs the exact search, and tells how
    /// many of its results this one found.
    public func explainVectorSearch(
        _ vector: Vector, _ options: VectorSearchOptions = VectorSearchOptions(), check: Bool = false
    ) async throws(NexaError) -> Document {
        try await client.perform(request(options, vector: vector).explained(check: check)).document()
    }

    private func request(
        _ options: VectorSearchOptions, vector: Vector? = nil, like key: DocumentValue? = nil, vectors: [Vector]? = nil
    ) -> Request {
        .vectorSearch(
            database: database, collection: name, vector: vector.map { .vector($0.elements) }, like: key,
            vectors: vectors.map { .array($0.map { .vector($0.elements) }) }, limit: options.limit, skip: options.skip,
            filters: options.filter, field: options.field, metric: options.metric?.rawValue, minScore: options.minimumScore,
            effort: options.effort?.value, exact: options.isExact.trueOrNil, projection: options.projection?.value)
    }

    private func search(_ request: Request) async throws(NexaError) -> [VectorMatch<Element>] {
        try await client.perform(request).elements(of: Hit<Element>.self).map(\.match)
    }
}

/// A match of a vector search as the node sends it.
struct Hit<Element: Codable & Sendable>: Codable {
    let id: DocumentValue
    let score: Double
    let document: Element

    var match: VectorMatch<Element> { VectorMatch(idValue: id, score: score, document: document) }
}
