import NexaWire

/// One committed change. All nodes commit changes in the same order.
public struct ChangeEvent<Element: Codable & Sendable>: Sendable {
    /// `insert`, `update`, `delete`, `dropCollection` and so on; newer nodes may have more.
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
    /// The position after this event: for `resumeAfter`, on any node.
    public let resumeToken: ResumeToken
    /// The event as the node sent it.
    public let raw: Document

    init(_ reply: Reply) throws(NexaError) {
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
        updatedFields = event["updateDescription"]?.documentValue?["updatedFields"]?.documentValue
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

    public init(operations: [String]? = nil, resumeAfter: ResumeToken? = nil) {
        self.operations = operations
        self.resumeAfter = resumeAfter
    }
}
