import ArgumentParser
import NexaBlockingClient
import NexaSettings
import NexaTLS

/// The login options of all commands that connect to a node.
struct LogInOptions: ParsableArguments {
    @Option(
        name: [.customLong("user"), .customLong("username")],
        help: ArgumentHelp(
            "User name, for a node with authentication.", discussion: "NEXADB_USER when not given.", valueName: "name"))
    var user: String?

    @Option(help: ArgumentHelp("File whose first line is the password (else NEXADB_PASSWORD).", valueName: "file"))
    var passwordFile: String?

    @Flag(help: "Connect with TLS (also NEXADB_TLS=1).")
    var tls = false

    @Option(
        help: ArgumentHelp(
            "PEM file of the CA certificates (else NEXADB_TLS_AUTHORITY, else the system's).", valueName: "file"))
    var tlsCa: String?

    @Flag(help: "Do not verify the node's certificate: for tests.")
    var tlsInsecure = false

    func apply(to options: inout ClientConnection.Options) throws {
        options.tls = try Self.tls(isWanted: hasTLSFlag, authority: tlsCa, isInsecure: tlsInsecure)
        options.username = user ?? NodeOptions.environment("NEXADB_USER")
        options.password = try passwordFile.map(Self.firstLine) ?? NodeOptions.environment("NEXADB_PASSWORD")
        options.credentialsHint = "pass --user and --password-file, or set NEXADB_USER and NEXADB_PASSWORD"
    }

    /// Applies only the environment variables.
    static func applyEnvironment(to options: inout ClientConnection.Options) throws(ClientError) {
        do {
            options.tls = try tls(isWanted: false, authority: nil, isInsecure: false)
        } catch {
            throw .protocolViolation("\(error)")
        }
        options.username = NodeOptions.environment("NEXADB_USER")
        options.password = NodeOptions.environment("NEXADB_PASSWORD")
    }

    /// Options have priority over environment variables.
    private static func tls(isWanted: Bool, authority: String?, isInsecure: Bool) throws -> ClientTLS? {
        let authority = authority ?? NodeOptions.environment("NEXADB_TLS_AUTHORITY")
        let isNamed = NodeOptions.environment("NEXADB_TLS").map { $0 == "1" || $0 == "true" } ?? false
        guard isWanted || isNamed else { return nil }
        do {
            return try ClientTLS(authority: authority, isInsecure: isInsecure)
        } catch {
            throw ValidationError(error.description)
        }
    }

    var hasTLSFlag: Bool { tls || tlsCa != nil || tlsInsecure }

    static func firstLine(of path: String) throws -> String {
        do throws(ConfigurationError) {
            return ProcessSetup.firstLine(of: try TextFile.read(path))
        } catch {
            throw ValidationError(error.description)
        }
    }
}

extension ClientConnection.Options {
    /// Asks for the password if a user was given without one and the input is a terminal.
    func askingForPassword() -> Self {
        guard let username, password == nil, Console.isInputTerminal else { return self }
        var options = self
        options.password = Console.readSecret("Password for \(username): ").flatMap { $0.isEmpty ? nil : $0 }
        return options
    }
}
