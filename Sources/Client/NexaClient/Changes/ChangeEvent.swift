import NexaWire

/// One committed change. All nodes commit changes in the same order.
public struct ChangeEvent<Element: Codable & Sendable>: Sendable {
    /// `insert`, `update`, `delete`, `dropCollection` and so on; newer nodes may have more. A live
    /// query sends `ready` after its current matches.
    public let operation: String
    public let database: String
    public let collection: String
    /// The key of the document; nil for a change of something else.
    public let keyValue: DocumentValue?
    /// The key as text, such as `Long('7')` if it is not a string.
    public let key: String?
    /// The document after the change; nil where there is none.
    public let document: Element?
    /// The fields that an update set; nil otherwise.
    public let updatedFields: Document?
    /// The fields that an update removed.
    public let removedFields: [String]
    /// The arrays that an update only shortened, by path, with their new sizes.
    public let truncatedArrays: [String: Int]
    /// The document before an update or delete, if the collection logs before-images.
    public let before: Element?
    /// Why a live query reports an insert or delete that was none: `initial` or `update`.
    public let cause: String?
    /// The new name in a `renameCollection`.
    public let renamedTo: (database: String, collection: String)?
    /// The position after this event: for `resumeAfter`, on any node.
    public let resumeToken: ResumeToken
    /// The event as the node sent it.
    public let raw: Document

    private let consumer: ConsumerPosition?

    /// Stores the position after this event as that of the stream's named consumer.
    public func acknowledge() async throws(NexaError) {
        guard let consumer else { throw NexaError(.validation, "Only a stream with a 'consumer' can acknowledge an event") }
        try await consumer.advance(to: resumeToken)
    }

    init(_ reply: Reply, consumer: ConsumerPosition? = nil) throws(NexaError) {
        self.consumer = consumer
        let event = try reply.document()
        guard let operation = event["operationType"]?.stringValue, let token = event["resume_token"]?.binaryValue else {
            throw NexaError(.protocolViolation, "A CHANGE_EVENT without operationType or resume_token")
        }
        self.operation = operation
        raw = event
        let place = event["ns"]?.documentValue
        database = place?["db"]?.stringValue ?? ""
        collection = place?["coll"]?.stringValue ?? ""
        keyValue = event["documentKey"]?.documentValue?["_id"]
        key = keyValue?.keyText
        let description = event["updateDescription"]?.documentValue
        updatedFields = description?["updatedFields"]?.documentValue
        removedFields = description?["removedFields"]?.arrayValue?.compactMap(\.stringValue) ?? []
        let arrays: [Document] = description?["truncatedArrays"]?.arrayValue?.compactMap(\.documentValue) ?? []
        truncatedArrays = arrays.reduce(into: [:]) { $0[$1["field"]?.stringValue ?? ""] = $1["newSize"]?.intValue }
        cause = event["cause"]?.stringValue
        renamedTo = event["to"]?.documentValue.map { ($0["db"]?.stringValue ?? "", $0["coll"]?.stringValue ?? "") }
        before = if let old = event["fullDocumentBeforeChange"]?.documentValue { try old.decode(Element.self) } else { nil }
        resumeToken = ResumeToken(bytes: token)
        document =
            if let full = event["fullDocument"]?.documentValue { try full.decode(Element.self) } else { nil }
    }
}

/// A position in the stream of changes. It is opaque and can be stored.
public struct ResumeToken: Sendable, Hashable, Codable {
    public let bytes: [UInt8]

    public init(bytes: [UInt8]) { self.bytes = bytes }
}

/// What to watch.
public struct WatchOptions: Sendable {
    /// `insert`, `update`, `delete`; nil: all.
    public var operations: [String]?
    /// Start after the event with this token; nil: with changes from now on.
    public var resumeAfter: ResumeToken?
    /// Bytes of events that may wait for a slow reader. Above this the client ends the subscription, and later subscribes again
    /// from the first event that it did not keep.
    public var bufferByteCount = 4 << 20
    /// On the new document of an insert or update, and on the old one of a delete.
    public var filter: Document?
    /// On the fields of the event itself, such as `operationType` or `documentKey._id`.
    public var eventFilter: Document?
    /// The fields of documents to include or exclude.
    public var projection: Document?
    /// A live query: the current matches of `filter` as inserts, `ready`, then the changes of that set.
    public var isLive = false
    /// With false, events have no `before`.
    public var beforeImages: Bool?
    /// Start at the stored position of this named consumer, which is created if necessary.
    public var consumer: String?

    public init(operations: [String]? = nil, resumeAfter: ResumeToken? = nil) {
        self.operations = operations
        self.resumeAfter = resumeAfter
    }
}
