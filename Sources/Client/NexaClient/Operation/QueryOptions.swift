import NexaWire

/// Options of a query besides its filter. Without `limit` all matches are returned.
public struct QueryOptions: Sendable {
    /// A field to sort by, and the direction.
    public enum Order: Sendable {
        case ascending(String)
        case descending(String)
    }

    /// Which fields of the documents are returned.
    public enum Projection: Sendable {
        /// Only these, and `_id`.
        case including([String])
        /// All except these.
        case excluding([String])
    }

    public var sort: [Order]
    public var limit: Int?
    public var skip: Int?
    /// Nil: all fields.
    public var projection: Projection?
    /// Any projection of the query language, such as `["tags": ["$slice": 3]]`. It excludes `projection`.
    public var projectionDocument: Document?
    /// Documents per chunk of a cursor; nil: the node chooses.
    public var batchSize: Int?
    /// The name of the index to use, or `none` to examine all documents; nil: the node chooses.
    public var hint: String?
    /// Nil: strings are compared by their bytes.
    public var collation: Collation?

    public init(
        sort: [Order] = [], limit: Int? = nil, skip: Int? = nil, projection: Projection? = nil, batchSize: Int? = nil,
        hint: String? = nil, collation: Collation? = nil
    ) {
        self.sort = sort
        self.limit = limit
        self.skip = skip
        self.projection = projection
        self.batchSize = batchSize
        self.hint = hint
        self.collation = collation
    }
}

extension Request {
    static func query(
        database: String?, collection: String, _ filter: Document, _ options: QueryOptions, page: DocumentValue? = nil
    ) -> Request {
        query(
            database: database, collection: collection, filters: filter, sort: options.sort.value, limit: options.limit,
            skip: options.skip, projection: options.projectionDocument.map(DocumentValue.document) ?? options.projection?.value,
            hint: options.hint, page: page
        ).collated(options.collation)
    }
}

extension [QueryOptions.Order] {
    /// Pairs of a path and a direction; nil if there are none.
    var value: DocumentValue? {
        guard !isEmpty else { return nil }
        return .array(
            map { order in
                switch order {
                case .ascending(let field): [.string(field), 1]
                case .descending(let field): [.string(field), -1]
                }
            })
    }
}

extension QueryOptions.Projection {
    var value: DocumentValue {
        switch self {
        case .including(let fields): .document(Document(fields.map { ($0, 1) }))
        case .excluding(let fields): .document(Document(fields.map { ($0, 0) }))
        }
    }
}
