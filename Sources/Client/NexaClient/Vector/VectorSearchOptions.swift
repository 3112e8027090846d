import NexaWire

/// What a vector search looks for besides the vector.
public struct VectorSearchOptions: Sendable {
    /// How much of a vector index a search reads: more finds more of the nearest documents, and takes longer.
    public enum Effort: Sendable {
        case fast, balanced, thorough
        /// This share of the clusters, from 1 to 100.
        case percentage(Double)
    }

    public var limit: Int
    /// Number of the nearest documents to omit.
    public var skip: Int?
    /// Only documents that match count.
    public var filter: Document
    /// The field with the vectors; nil: `vector`.
    public var field: String?
    public var metric: VectorMetric?
    /// Omits documents with a lower score.
    public var minimumScore: Double?
    /// Nil: `balanced`.
    public var effort: Effort?
    /// Compares all documents, without an index.
    public var isExact: Bool
    /// Nil: all fields.
    public var projection: QueryOptions.Projection?

    public init(
        limit: Int = 10, skip: Int? = nil, filter: Document = [:], field: String? = nil, metric: VectorMetric? = nil,
        minimumScore: Double? = nil, effort: Effort? = nil, isExact: Bool = false, projection: QueryOptions.Projection? = nil
    ) {
        self.limit = limit
        self.skip = skip
        self.filter = filter
        self.field = field
        self.metric = metric
        self.minimumScore = minimumScore
        self.effort = effort
        self.isExact = isExact
        self.projection = projection
    }
}

extension VectorSearchOptions.Effort {
    var value: DocumentValue {
        switch self {
        case .fast: "fast"
        case .balanced: "balanced"
        case .thorough: "thorough"
        case .percentage(let share): .double(share)
        }
    }
}
