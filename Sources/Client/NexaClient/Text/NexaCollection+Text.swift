import NexaWire

extension NexaCollection {
    /// The documents that best match `text`, ranked by BM25. The collection needs a text index.
    ///
    /// A document must contain any of the words. A `"phrase"` is required, `-word` excludes, and
    /// `pre*` is a prefix.
    public func textSearch(
        _ text: String, _ options: TextSearchOptions = TextSearchOptions()
    ) async throws(NexaError) -> [TextMatch<Element>] {
        try await client.perform(request(text, options)).elements(of: TextMatch<Element>.self)
    }

    /// Runs a text search and a vector search at one snapshot and fuses their rankings.
    public func hybridSearch(
        _ text: String, _ vector: Vector, _ options: HybridSearchOptions = HybridSearchOptions()
    ) async throws(NexaError) -> [HybridMatch<Element>] {
        try await client.perform(request(text, vector, options)).elements(of: HybridMatch<Element>.self)
    }

    /// Runs a text search and returns its plan and cost instead of the documents.
    public func explainTextSearch(
        _ text: String, _ options: TextSearchOptions = TextSearchOptions()
    ) async throws(NexaError) -> Document {
        try await client.perform(request(text, options).explained()).document()
    }

    /// Runs a hybrid search and returns the plan and cost of its two searches.
    public func explainHybridSearch(
        _ text: String, _ vector: Vector, _ options: HybridSearchOptions = HybridSearchOptions()
    ) async throws(NexaError) -> Document {
        try await client.perform(request(text, vector, options).explained()).document()
    }

    private func request(_ text: String, _ options: TextSearchOptions) -> Request {
        .textSearch(
            database: database, collection: name, text: text, limit: options.limit, skip: options.skip, filters: options.filter,
            match: options.matchesAllWords ? "all" : nil, minScore: options.minimumScore,
            highlight: options.highlights?.value, projection: options.projection?.value)
    }

    private func request(_ text: String, _ vector: Vector, _ options: HybridSearchOptions) -> Request {
        .hybridSearch(
            database: database, collection: name, text: text, vector: .vector(vector.elements), limit: options.limit,
            skip: options.skip, filters: options.filter, match: options.matchesAllWords ? "all" : nil, field: options.field,
            metric: options.metric?.rawValue, effort: options.effort?.value, exact: options.isExact.trueOrNil,
            weights: ["text": .double(options.textWeight), "vector": .double(options.vectorWeight)],
            candidates: options.candidates, rankConstant: options.rankConstant, highlight: options.highlights?.value,
            projection: options.projection?.value)
    }
}
