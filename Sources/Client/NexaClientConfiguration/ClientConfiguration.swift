/// All settings of a client. Every field has a default that is written down here and, for all clients, in
/// docs/reference/connection-strings.md. There is no default user and no default password.
public struct ClientConfiguration: Sendable {
    /// Nodes to contact first, at least one. The client finds the leader by itself.
    public var hosts: [HostAddress]
    public var username: String?
    public var password: String?
    /// Used instead of user and password.
    public var apiKey: String?
    /// Nil: the node's default database, "default".
    public var database: String?
    /// The client's name in the node's log.
    public var applicationName: String?

    public var readPreference: ReadPreference = .primary
    /// How far behind the leader a node may be to serve reads; nil: no limit.
    public var staleness: Duration?
    /// A node may be chosen if its latency is at most this much above that of the fastest node.
    public var localThreshold: Duration = .milliseconds(15)
    /// Nil: the node's `default-read-concern`.
    public var readConcern: ReadConcern?
    /// Nil: the node's `default-write-concern`, which is majority wherever failover is automatic.
    public var writeConcern: WriteConcern?
    /// How long a write may wait for its write concern; nil: as long as the operation may take.
    public var writeConcernTimeout: Duration?
    /// Nil: the node's default.
    public var durability: WriteDurability?

    /// The time limit of one operation, from the call to the answer: finding a node, waiting, sending, retries. Nil: none.
    public var timeout: Duration? = .seconds(30)
    /// How long an operation waits until a suitable node is available. The default outlasts three
    /// rounds of an election.
    public var serverSelectionTimeout: Duration = .seconds(10)
    /// The time limit of one attempt to connect, including the exchange of CONNECT.
    public var connectTimeout: Duration = .seconds(10)
    /// Connections per node. One carries hundreds of thousands of operations per second. With more, a lost packet delays only
    /// part of the operations.
    public var poolSize = 1
    /// Operations that may wait for an answer, over all connections to a node; above this a call fails at once with
    /// `queueFull`.
    public var queueLimit = 10_000
    public var retriesReads = true
    public var retriesWrites = true
    /// Compresses requests of a kilobyte or more with LZ4, if the node supports it.
    public var compresses = false
    /// Documents have only `_id` and the program's own fields, and a generated key is an ObjectId.
    public var isVerbatim: Bool = false
    /// Reads see this client's earlier writes, whichever node answers them.
    public var readsOwnWrites = true
    /// How often the client asks every known node for its role and measures its latency.
    public var heartbeat: Duration = .seconds(10)
    /// The largest frame accepted from a node. A larger one ends the connection before memory is allocated for it.
    public var frameByteCountMax = 256 << 20

    /// The settings of TLS; nil: no TLS. `transport` has to be set as well.
    public var tls: TLSSettings?
    /// Adds TLS to a connection; `NexaClientTLS` provides one. Required if `tls` is set.
    public var transport: (any ClientTransport)?

    package var hasCredentials: Bool { username != nil || apiKey != nil }

    public init(hosts: [HostAddress]) {
        precondition(!hosts.isEmpty, "a client needs a host")
        self.hosts = hosts
    }
}

/// The files for TLS that an address names.
public struct TLSSettings: Sendable, Equatable {
    public var authorityFile: String?
    public var certificateFile: String?
    public var keyFile: String?
    /// Certificates are not verified: for tests only.
    public var isInsecure = false

    public init() {}
}
