import ArgumentParser
import NexaBlockingClient
import NexaClientConfiguration
import NexaTLS
import NexaWire

/// The node to connect to and the login: either a connection string as in applications (`nexadb://...`), or the options that
/// all commands have. An option has priority over the connection string.
struct ShellTarget {
    /// The addresses, in the order in which they are tried.
    private(set) var endpoints: [Endpoint]
    var options: ClientConnection.Options
    private(set) var database: String?
    private(set) var reads = ShellSession.ReadOptions()
    private(set) var warnings: [String] = []

    private static let features = ["stream", "request_id", "op_id", "guard", "transactions"]

    /// The options of a connection string that apply to the shell; the others are only for the client libraries.
    private static let heeded: Set = [
        "appName", "maxStalenessSeconds", "readConcern", "timeoutMS", "tls", "tlsCAFile", "tlsCertFile", "tlsInsecure",
        "tlsKeyFile", "verbatim",
    ]

    init(address: String?, _ node: NodeOptions) throws {
        options = try node.clientOptions(name: "nexadb-shell", features: Self.features)
        guard let address else {
            endpoints = [try node.endpoint()]
            return
        }
        guard node.host == nil, node.port == nil else { throw ValidationError("an address, or --host and --port; not both") }
        let parsed: ConnectionString
        do throws(AddressError) {
            parsed = try ConnectionString(address)
        } catch {
            throw ValidationError(error.message)
        }
        let configuration = parsed.configuration
        endpoints = configuration.hosts.map { Endpoint(host: $0.host, port: UInt16($0.port)) }
        database = configuration.database
        warnings = parsed.warnings
        if let name: String = parsed.options.map(\.name).first(where: { !Self.heeded.contains($0) }) {
            throw ValidationError("the option \(name) of the address is for client libraries, and does not apply to the shell")
        }
        if configuration.isVerbatim { options.features.append("verbatim") }
        if options.tls != nil, parsed.options.contains(where: { $0 == ("tls", "false") }) {
            throw ValidationError("the address has tls=false, but an option or a variable asks for TLS")
        }
        try apply(configuration, node.logIn)
    }

    private mutating func apply(_ configuration: ClientConfiguration, _ logIn: LogInOptions) throws {
        if logIn.user == nil, let user = configuration.username {
            options.username = user
            if let password = configuration.password, logIn.passwordFile == nil {
                options.password = password
                warnings.append("others can see a password on the command line; without it the shell asks")
            }
        }
        if let settings = configuration.tls {
            // Options win over the address, and the address over the environment.
            options.tls = try LogInOptions.tls(
                isWanted: true, authority: logIn.tlsCa ?? settings.authorityFile,
                certificate: logIn.tlsCert ?? settings.certificateFile,
                key: logIn.tlsKey ?? settings.keyFile,
                isInsecure: logIn.tlsInsecure || (settings.isInsecure && logIn.tlsCa == nil))
        }
        if let timeout = configuration.timeout, timeout != .seconds(30) { options.timeout = timeout }
        if let name = configuration.applicationName { options.clientName = name }
        reads.concern = configuration.readConcern?.rawValue
        reads.stalenessMillisecondsMax = configuration.staleness.map { $0.components.seconds * 1000 }
    }

    /// A node that requires no login.
    init(_ endpoint: Endpoint) {
        endpoints = [endpoint]
        options = ClientConnection.Options()
        options.features = Self.features
    }

    /// Connects to the first node that responds.
    /// A connection that prints nothing, and does not wait for a cutover.
    func connect() throws(ClientError) -> FailoverConnection {
        try FailoverConnection(Topology(endpoints, options), limit: .zero)
    }

    /// The connection for statements, which follows the leader of a cluster.
    func open() throws(ClientError) -> FailoverConnection {
        try FailoverConnection(Topology(endpoints, options), notify: Console.note)
    }
}
