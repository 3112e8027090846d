// Node addresses in the arguments of cluster commands, and administrative connections to these nodes.

import ArgumentParser
import NexaBlockingClient

struct NodeAddress: ExpressibleByArgument {
    var endpoint: Endpoint

    init(_ endpoint: Endpoint) { self.endpoint = endpoint }

    init?(argument: String) {
        guard let endpoint = Endpoint(parsing: argument) else { return nil }
        self.endpoint = endpoint
    }

    /// Opens a connection for the messages between nodes.
    func administer(timeout: Double) throws(ClientError) -> ClientConnection {
        var options = ClientConnection.Options()
        options.clientName = "nexadb-admin"
        options.purpose = "replication"
        try LogInOptions.applyEnvironment(to: &options)
        options.timeout = .seconds(timeout)
        return try ClientConnection.open(endpoint, options)
    }

    /// Opens a client connection.
    func connect(timeout: Double) throws(ClientError) -> ClientConnection {
        try ClientConnection.open(endpoint, Self.clientOptions(timeout: timeout))
    }

    static func clientOptions(timeout: Double) throws(ClientError) -> ClientConnection.Options {
        var options = ClientConnection.Options()
        options.clientName = "nexadb-cluster"
        try LogInOptions.applyEnvironment(to: &options)
        options.timeout = .seconds(timeout)
        return options
    }
}
