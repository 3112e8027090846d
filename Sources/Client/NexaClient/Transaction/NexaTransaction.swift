/// The argument of a transaction's closure: see ``NexaClient/NexaClient/transaction(_:isolation:_:)``.
///
/// It, its collections and their cursors are valid until the closure returns. Indexes, searches,
/// change streams and bulk writers of these collections fail with the code `UNSUPPORTED`.
public struct NexaTransaction: Sendable {
    /// A client whose requests belong to one attempt.
    package let client: NexaClient

    /// Collection `name`, with untyped documents.
    public func collection(_ name: String) -> NexaCollection<Document> { client.collection(name) }

    /// Collection `name`, with documents read and written as `type`.
    public func collection<Element: Codable & Sendable>(_ name: String, of type: Element.Type) -> NexaCollection<Element> {
        client.collection(name, of: type)
    }
}

/// The options of a transaction. Those that are nil are taken from the client's configuration.
public struct TransactionOptions: Sendable {
    /// A read-only transaction cannot write, and does not conflict with writes.
    public var isReadOnly: Bool
    /// Where a read-only transaction runs. It sees the client's earlier writes on every node.
    public var readPreference: ReadPreference?
    public var writeConcern: WriteConcern?
    public var writeConcernTimeout: Duration?
    public var durability: WriteDurability?
    /// The time limit of all attempts together.
    public var timeout: Duration?
    /// The limit of runs of the closure; nil: only the time limits them.
    public var maxAttempts: Int?

    public init(
        isReadOnly: Bool = false, readPreference: ReadPreference? = nil, writeConcern: WriteConcern? = nil,
        writeConcernTimeout: Duration? = nil, durability: WriteDurability? = nil, timeout: Duration? = nil,
        maxAttempts: Int? = nil
    ) {
        self.isReadOnly = isReadOnly
        self.readPreference = readPreference
        self.writeConcern = writeConcern
        self.writeConcernTimeout = writeConcernTimeout
        self.durability = durability
        self.timeout = timeout
        self.maxAttempts = maxAttempts
    }
}
