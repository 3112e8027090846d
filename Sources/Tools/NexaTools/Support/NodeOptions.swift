import ArgumentParser
import Glibc
import NexaBlockingClient

/// The address of the node and the login, for all client commands.
struct NodeOptions: ParsableArguments {
    @Option(help: ArgumentHelp("Host of the node.", discussion: "NEXADB_HOST when not given.", valueName: "host"))
    var host: String?

    @Option(
        name: .shortAndLong, help: ArgumentHelp("Port of the node.", discussion: "NEXADB_PORT when not given.", valueName: "port")
    )
    var port: UInt16?

    @OptionGroup var logIn: LogInOptions

    @Option(help: "Seconds to wait for a connection and for each response.")
    var timeout: Double = 30

    func validate() throws {
        guard timeout > 0 && timeout <= 86_400 else { throw ValidationError("--timeout is 0 to 86,400 seconds") }
        if port == 0 { throw ValidationError("--port must be 1 to 65535") }
    }

    /// The address from the options, then from the environment, then from the defaults.
    func endpoint(defaultPort: UInt16 = Endpoint.defaultPort) throws -> Endpoint {
        var fallback = defaultPort
        if port == nil, let text = Self.environment("NEXADB_PORT"), defaultPort == Endpoint.defaultPort {
            guard let number = UInt16(text), number > 0 else {
                throw ValidationError("NEXADB_PORT is \(text), which is not a port number")
            }
            fallback = number
        }
        let text = host ?? Self.environment("NEXADB_HOST") ?? ""
        guard var endpoint = Endpoint(parsing: text, port: fallback) else {
            throw ValidationError("\(text) is not a host, HOST:PORT or [IPV6]:PORT")
        }
        if let port { endpoint.port = port }
        return endpoint
    }

    func clientOptions(name: String, features: [String] = []) throws -> ClientConnection.Options {
        var options = ClientConnection.Options()
        options.clientName = name
        options.features = features
        options.timeout = .seconds(timeout)
        try logIn.apply(to: &options)
        return options
    }

    static func environment(_ name: String) -> String? { getenv(name).map { String(cString: $0) } }
}

extension ParsableArguments {
    /// Double parses "nan" and "1e300", which trap when converted to a Duration or an integer.
    func validateSeconds(_ seconds: Double, of option: String) throws {
        guard (0...1e9).contains(seconds) else { throw ValidationError("\(option) is 0 to 1,000,000,000 seconds") }
    }

    func validateCounts(_ counts: KeyValuePairs<String, Int>, in range: ClosedRange<Int>) throws {
        for (option, count) in counts where !range.contains(count) {
            throw ValidationError("\(option) is \(range.lowerBound) to \(range.upperBound)")
        }
    }
}
