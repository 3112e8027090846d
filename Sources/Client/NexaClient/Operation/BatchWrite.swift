import NexaWire

/// One operation of a batch.
public enum BatchOperation: Sendable {
    case create(Document)
    /// Creates a document or replaces it. The key is `key`, or that of the document.
    case put(Document, key: String? = nil)
    case update(key: String, Document, upsert: Bool = false)
    case delete(key: String)

    var document: Document {
        switch self {
        case .create(let document): ["op": "create", "data": .document(document)]
        case .put(let document, nil): ["op": "put", "data": .document(document)]
        case .put(let document, let key?): ["op": "put", "key": .string(key), "data": .document(document)]
        case .update(let key, let updates, let upsert):
            ["op": "update", "key": .string(key), "updates": .document(updates), "upsert": .bool(upsert)]
        case .delete(let key): ["op": "delete", "key": .string(key)]
        }
    }
}

/// An operation of a batch that is executed only if its document meets conditions.
public struct GuardedOperation: Sendable {
    public var operation: BatchOperation { didSet { key = nil } }
    /// A key of any type. It takes the place of that of `operation`, which is then its text.
    private var key: DocumentValue?
    /// The filter that the document has to match, after the earlier operations of the batch.
    public var filter: Document?
    /// The `_rev` that the document has to have.
    public var ifMatch: Int?

    public init(_ operation: BatchOperation, filter: Document? = nil, ifMatch: Int? = nil) {
        self.operation = operation
        self.filter = filter
        self.ifMatch = ifMatch
    }

    /// Creates or replaces the document with a key of any type.
    public static func put(_ document: Document, key: some KeyConvertible, filter: Document? = nil, ifMatch: Int? = nil) -> Self {
        Self(key.keyValue, filter, ifMatch) { .put(document, key: $0) }
    }

    /// Updates the document with a key of any type.
    public static func update(
        key: some KeyConvertible, _ updates: Document, upsert: Bool = false, filter: Document? = nil, ifMatch: Int? = nil
    ) -> Self {
        Self(key.keyValue, filter, ifMatch) { .update(key: $0, updates, upsert: upsert) }
    }

    /// Deletes the document with a key of any type.
    public static func delete(key: some KeyConvertible, filter: Document? = nil, ifMatch: Int? = nil) -> Self {
        Self(key.keyValue, filter, ifMatch) { .delete(key: $0) }
    }

    private init(_ key: DocumentValue, _ filter: Document?, _ ifMatch: Int?, _ make: (String) -> BatchOperation) {
        self.init(make(key.keyText ?? ""), filter: filter, ifMatch: ifMatch)
        self.key = key
    }

    var document: Document {
        var document: Document = operation.document
        if let key { document["key"] = key }
        if let filter { document["filters"] = .document(filter) }
        if let ifMatch { document["if_match"] = .int(Int64(ifMatch)) }
        return document
    }

    /// Throws for an invalid key or filter, and for a condition on `create`, which has no document to check.
    func check() throws(NexaError) {
        if let key { try Request.check(key: key) }
        try operation.checkNames()
        if let refusal = OmittedField.refusal(filter?.omittedFields ?? []) { throw refusal }
        if case .create = operation, filter != nil || ifMatch != nil {
            throw NexaError(.validation, "A create operation takes no 'filter' or 'ifMatch'")
        }
    }
}

/// The result of a batch.
public struct BatchResult: Sendable {
    public struct Failure: Sendable {
        /// The index of the operation, counted from 0.
        public let index: Int
        public let error: NexaError
    }

    /// Keys in the order of the operations; nil where one failed. A bulk writer keeps none.
    public let idValues: [DocumentValue?]
    /// The keys as text, such as `Long('7')` for one that is not a string.
    public let ids: [String?]
    /// Operations that succeeded.
    public let count: Int
    /// Empty, except in the `partialResult` of an error.
    public let failures: [Failure]

    init(count: Int, failures: [Failure]) {
        idValues = []
        ids = []
        self.count = count
        self.failures = failures
    }

    init(_ answer: Document) {
        idValues = (answer["ids"]?.arrayValue ?? []).map { $0.isNull ? Optional.none : Optional.some($0) }
        ids = idValues.map { $0?.keyText }
        count = answer["count"]?.intValue ?? ids.count
        failures = (answer["errors"]?.arrayValue ?? []).compactMap { entry in
            guard let document = entry.documentValue, let index = document["index"]?.intValue else { return nil }
            return Failure(index: index, error: NexaError(refusal: document))
        }
    }

    /// The error that reports the failed operations; nil if there are none.
    var error: NexaError? { failures.first.map { NexaError(self, first: $0) } }
}

/// One match of a vector search.
public struct VectorMatch<Element: Sendable>: Sendable {
    /// The key of the document.
    public let idValue: DocumentValue
    /// The key as text, such as `Long('7')` if it is not a string.
    public var id: String { idValue.keyText ?? "" }
    public let score: Double
    public let document: Element
}

/// How the distance of two vectors is measured.
public enum VectorMetric: String, Sendable, CaseIterable {
    case cosine, dot, l2
}
