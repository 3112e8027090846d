import NexaWire

/// The options of a text search.
public struct TextSearchOptions: Sendable {
    public var limit: Int
    public var skip: Int?
    /// Only matching documents are ranked.
    public var filter: Document
    /// Requires every word of the query instead of any.
    public var matchesAllWords: Bool
    /// Omits documents with a lower score.
    public var minimumScore: Double?
    /// Adds the matching passages to each result.
    public var highlights: HighlightOptions?
    /// Nil: all fields.
    public var projection: QueryOptions.Projection?

    public init(
        limit: Int = 10, skip: Int? = nil, filter: Document = [:], matchesAllWords: Bool = false, minimumScore: Double? = nil,
        highlights: HighlightOptions? = nil, projection: QueryOptions.Projection? = nil
    ) {
        self.limit = limit
        self.skip = skip
        self.filter = filter
        self.matchesAllWords = matchesAllWords
        self.minimumScore = minimumScore
        self.highlights = highlights
        self.projection = projection
    }
}

/// The options of a hybrid search. Each of the best `candidates` of the text search and of the
/// vector search scores `weight / (rankConstant + rank)`.
public struct HybridSearchOptions: Sendable {
    public var limit: Int
    /// `skip + limit` may not exceed `candidates`.
    public var skip: Int?
    /// Applies to both searches.
    public var filter: Document
    /// Requires every word of the query instead of any.
    public var matchesAllWords: Bool
    /// The field with the vectors; nil: `vector`.
    public var field: String?
    public var metric: VectorMetric?
    public var effort: VectorSearchOptions.Effort?
    /// Compares all vectors, without an index.
    public var isExact: Bool
    public var textWeight: Double
    public var vectorWeight: Double
    /// Nil: 100, or `limit` if that is larger.
    public var candidates: Int?
    /// Nil: 60.
    public var rankConstant: Int?
    /// Adds the matching passages to each result.
    public var highlights: HighlightOptions?
    /// Nil: all fields.
    public var projection: QueryOptions.Projection?

    public init(
        limit: Int = 10, skip: Int? = nil, filter: Document = [:], matchesAllWords: Bool = false, field: String? = nil,
        metric: VectorMetric? = nil, effort: VectorSearchOptions.Effort? = nil, isExact: Bool = false, textWeight: Double = 1,
        vectorWeight: Double = 1, candidates: Int? = nil, rankConstant: Int? = nil, highlights: HighlightOptions? = nil,
        projection: QueryOptions.Projection? = nil
    ) {
        self.limit = limit
        self.skip = skip
        self.filter = filter
        self.matchesAllWords = matchesAllWords
        self.field = field
        self.metric = metric
        self.effort = effort
        self.isExact = isExact
        self.textWeight = textWeight
        self.vectorWeight = vectorWeight
        self.candidates = candidates
        self.rankConstant = rankConstant
        self.highlights = highlights
        self.projection = projection
    }
}

/// The size of the highlights of a result.
public struct HighlightOptions: Sendable {
    /// The most passages of one field, 1 to 10.
    public var passages: Int
    /// The most Unicode scalars of one passage, 20 to 2,000.
    public var length: Int

    public init(passages: Int = 3, length: Int = 160) {
        self.passages = passages
        self.length = length
    }

    var value: DocumentValue { ["passages": .int(Int64(passages)), "length": .int(Int64(length))] }
}

/// The options of a text index.
public struct TextIndexOptions: Sendable {
    /// The language of stemming and stop words, or `none`; nil: `english`.
    public var language: String?
    /// The weights of the indexed paths; the default is 1.
    public var weights: [String: Int]

    public init(language: String? = nil, weights: [String: Int] = [:]) {
        self.language = language
        self.weights = weights
    }

    var document: Document {
        var fields: [(String, DocumentValue)] = []
        if let language { fields.append(("language", .string(language))) }
        if !weights.isEmpty {
            fields.append(("weights", .document(Document(weights.sorted { $0.key < $1.key }.map { ($0, .int(Int64($1))) }))))
        }
        return Document(fields)
    }
}
