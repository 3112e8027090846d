import NexaWire

/// Properties of an index besides its fields.
public struct IndexOptions: Sendable {
    /// The name; nil: derived from the fields, such as `email_1`.
    public var name: String?
    /// Rejects a write that would give two documents the same values.
    public var isUnique: Bool
    /// Documents without the fields are left out.
    public var isSparse: Bool
    /// Documents that do not match are left out.
    public var filter: Document
    /// Documents are deleted this many seconds after the time in the indexed field.
    public var expireAfterSeconds: Int?
    /// Makes it an approximate index for vector searches, over one field.
    public var vector: VectorIndexOptions?
    /// Makes it a full-text index of the fields.
    public var text: TextIndexOptions?
    /// The index then serves queries with the same collation.
    public var collation: Collation?

    public init(
        name: String? = nil, isUnique: Bool = false, isSparse: Bool = false, filter: Document = [:],
        expireAfterSeconds: Int? = nil, vector: VectorIndexOptions? = nil, text: TextIndexOptions? = nil,
        collation: Collation? = nil
    ) {
        self.name = name
        self.isUnique = isUnique
        self.isSparse = isSparse
        self.filter = filter
        self.expireAfterSeconds = expireAfterSeconds
        self.vector = vector
        self.text = text
        self.collation = collation
    }
}

/// Properties of a vector index. What is nil is chosen by the node.
public struct VectorIndexOptions: Sendable {
    /// How exactly the index stores vectors.
    public enum Precision: String, Sendable {
        case binary, int4, int8, float32
    }

    public var metric: VectorMetric?
    /// Nil: those that the collection has declared.
    public var dimensions: Int?
    public var precision: Precision?

    public init(metric: VectorMetric? = nil, dimensions: Int? = nil, precision: Precision? = nil) {
        self.metric = metric
        self.dimensions = dimensions
        self.precision = precision
    }

    var document: Document {
        var fields: [(String, DocumentValue)] = []
        if let metric { fields.append(("metric", .string(metric.rawValue))) }
        if let dimensions { fields.append(("dimensions", .int(Int64(dimensions)))) }
        if let precision { fields.append(("precision", .string(precision.rawValue))) }
        return Document(fields)
    }
}

/// An index as the node describes it.
public struct IndexDescription: Sendable {
    public enum State: String, Sendable {
        case building, ready, failed
    }

    public let name: String
    /// A `2dsphere` field counts as ascending here; `details` tells it apart.
    public let keys: [QueryOptions.Order]
    /// Queries use an index only if it is `ready`.
    public let state: State
    /// Number of entries; nil: the node does not know it at the moment.
    public let entryCount: Int?
    /// Number of queries that have used the index since the node started.
    public let useCount: Int
    /// The node's whole description: the options, the reason of a failure, the time of the last use.
    public let details: Document

    init(_ document: Document) throws(NexaError) {
        guard let name = document["name"]?.stringValue, let state = document["state"]?.stringValue.flatMap(State.init(rawValue:))
        else { throw NexaError(.protocolViolation, "The node listed an index without its name or state") }
        self.name = name
        self.state = state
        keys = (document["keys"]?.arrayValue ?? []).compactMap { key in
            guard let pair = key.arrayValue, pair.count == 2, let field = pair[0].stringValue else { return nil }
            return pair[1].intValue == -1 ? .descending(field) : .ascending(field)
        }
        entryCount = document["entries"]?.intValue
        useCount = document["uses"]?.intValue ?? 0
        details = document
    }
}
