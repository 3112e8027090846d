import Logging
import NIOCore
import NIOPosix
@_exported import NexaClientConfiguration
import NexaWire
import ServiceLifecycle

/// A client of a NexaDB node or cluster.
///
/// ```swift
/// let client = try NexaClient("nexadb://localhost/shop")
/// let users = client.collection("users", of: User.self)
/// try await users.create(User(name: "Anna", age: 31))
/// let anna = try await users.get("anna")
/// ```
///
/// One client serves any number of tasks over few connections: make one and keep it. It connects at the first operation,
/// reconnects after failures, and finds the leader and follows a change of leader. It tries operations again where that is
/// safe: reads once, writes with an operation id, by which the node executes them only once. Every operation has one time
/// limit. At the end call `close()`, or run the client in a `ServiceGroup`, or release it.
public final class NexaClient: Service, Sendable {
    /// A W3C trace context that the node's spans continue. It takes precedence over the current span
    /// of swift-distributed-tracing. The node ignores a malformed value.
    ///
    /// ```swift
    /// try await NexaClient.$traceparent.withValue(header) { try await users.get("anna") }
    /// ```
    @TaskLocal public static var traceparent: String?

    public let configuration: ClientConfiguration
    /// Warnings about options in the address that are dangerous.
    public let warnings: [String]
    /// The cluster of the configuration.
    package let topology: Topology
    let router: Router
    let operationIDs: OperationIDSource
    /// Set in the client behind a ``NexaTransaction``, which shares everything else with the application's client.
    let scope: TransactionScope?
    let readFields: StandingFields
    let writeFields: StandingFields
    let telemetry: Telemetry
    public let logger: Logger
    /// The time limit of one operation; nil: none.
    let timeoutNanoseconds: UInt64?
    /// Runs tasks on the thread that serves this client's connections. Tasks that mostly wait for this client, for example many
    /// that each read one document, have the highest throughput there, because requests and answers do not change threads:
    ///
    /// ```swift
    /// try await withTaskExecutorPreference(client.taskExecutor) {
    ///     try await withThrowingTaskGroup(of: Void.self) { group in
    ///         for id in ids { group.addTask { try await check(users.get(id)) } }
    ///         try await group.waitForAll()
    ///     }
    /// }
    /// ```
    ///
    /// Do not run long computations or blocking calls there: meanwhile the client neither sends nor receives.
    public let taskExecutor: any TaskExecutor

    /// A client for `configuration`.
    public convenience init(
        configuration: ClientConfiguration, eventLoopGroup: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton,
        logger: Logger = Logger(label: "nexadb.client")
    ) throws(NexaError) {
        try self.init(configuration, warnings: [], eventLoopGroup, logger)
    }

    /// A client for an address, `nexadb://user:password@host:port,host:port/database?option=value`. `adjust` can change the
    /// settings that result from it.
    public convenience init(
        _ address: String, eventLoopGroup: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton,
        logger: Logger = Logger(label: "nexadb.client"), adjust: (inout ClientConfiguration) -> Void = { _ in }
    ) throws(NexaError) {
        let parsed: ConnectionString
        do throws(AddressError) { parsed = try ConnectionString(address) } catch { throw NexaError(.validation, error.message) }
        var configuration = parsed.configuration
        adjust(&configuration)
        try self.init(configuration, warnings: parsed.warnings, eventLoopGroup, logger)
    }

    private init(
        _ configuration: ClientConfiguration, warnings: [String], _ eventLoopGroup: any EventLoopGroup, _ logger: Logger
    ) throws(NexaError) {
        guard configuration.tls == nil || configuration.transport != nil else {
            throw NexaError(
                .validation, "TLS needs a transport: import NexaClientTLS and set configuration.transport = NexaTLSTransport()")
        }
        guard (configuration.tls?.certificateFile == nil) == (configuration.tls?.keyFile == nil) else {
            throw NexaError(.validation, "The certificateFile and keyFile of TLS must be given together")
        }
        guard configuration.apiKey == nil || configuration.username == nil else {
            throw NexaError(.validation, "specify either a user or an API key, not both")
        }
        guard configuration.password == nil || configuration.username != nil else {
            throw NexaError(.validation, "A password needs a username")
        }
        if let database = configuration.database { try Request.check(database, isName: "database") }
        self.configuration = configuration
        self.logger = logger
        self.warnings = warnings
        for warning in warnings { logger.warning("\(warning)") }
        topology = Topology(configuration, group: eventLoopGroup, home: eventLoopGroup.next(), logger: logger)
        router = Router(topology)
        readFields = .reads(configuration)
        writeFields = .writes(configuration)
        timeoutNanoseconds = configuration.timeout.map { UInt64(max(0, $0.nanoseconds)) }
        taskExecutor = LoopExecutor(topology.home)
        telemetry = Telemetry()
        operationIDs = OperationIDSource()
        scope = nil
    }

    init(_ client: NexaClient, in scope: TransactionScope) {
        self.scope = scope
        configuration = client.configuration
        logger = client.logger
        warnings = client.warnings
        topology = client.topology
        readFields = StandingFields()
        writeFields = StandingFields()
        timeoutNanoseconds = client.timeoutNanoseconds
        taskExecutor = client.taskExecutor
        telemetry = client.telemetry
        router = client.router
        operationIDs = client.operationIDs
    }

    /// A client for one node.
    public convenience init(host: String = "127.0.0.1", port: Int = HostAddress.defaultPort) throws(NexaError) {
        try self.init(configuration: ClientConfiguration(hosts: [HostAddress(host: host, port: port)]))
    }

    deinit { if scope == nil { router.close() } }

    /// Connects before the first operation, waits until the service group shuts down or the task is cancelled, and closes the
    /// client. An application without a service group need not call it.
    public func run() async throws {
        topology.start()
        try? await gracefulShutdown()
        close()
    }

    /// Closes all connections. Operations in progress and later ones fail.
    public func close() { router.close() }

    /// Collection `name`, with untyped documents.
    public func collection(_ name: String) -> NexaCollection<Document> { NexaCollection(client: self, name: name) }

    /// Collection `name`, with documents read and written as `type`.
    public func collection<Element: Codable & Sendable>(_ name: String, of type: Element.Type) -> NexaCollection<Element> {
        NexaCollection(client: self, name: name)
    }
}
