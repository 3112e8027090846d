import ArgumentParser
import NexaBlockingClient
import NexaSettings
import NexaTLS
import NexaWire

/// The login options of all commands that connect to a node.
struct LogInOptions: ParsableArguments {
    @Option(
        name: [.customLong("user"), .customLong("username")],
        help: ArgumentHelp(
            "User name, for a node with authentication.", discussion: "NEXADB_USER when not given.", valueName: "name"))
    var user: String?

    @Option(help: ArgumentHelp("File whose first line is the password (else NEXADB_PASSWORD).", valueName: "file"))
    var passwordFile: String?

    @Flag(help: "Connect with TLS (also NEXADB_TLS=1). Any other TLS option or variable implies it.")
    var tls = false

    @Option(
        help: ArgumentHelp(
            "PEM file of the CA certificates (else NEXADB_TLS_AUTHORITY, else the system's).", valueName: "file"))
    var tlsCa: String?

    @Option(help: ArgumentHelp("PEM file of a client certificate (else NEXADB_TLS_CLIENT_CERT).", valueName: "file"))
    var tlsCert: String?

    @Option(help: ArgumentHelp("PEM file of its private key (else NEXADB_TLS_CLIENT_KEY).", valueName: "file"))
    var tlsKey: String?

    @Flag(help: "Do not verify the node's certificate: for tests.")
    var tlsInsecure = false

    func apply(to options: inout ClientConnection.Options) throws {
        options.tls = try Self.tls(
            isWanted: hasTLSFlag, authority: tlsCa, certificate: tlsCert, key: tlsKey, isInsecure: tlsInsecure)
        options.username = user ?? NodeOptions.environment("NEXADB_USER")
        options.password = try passwordFile.map(Self.firstLine) ?? NodeOptions.environment("NEXADB_PASSWORD")
        options.credentialsHint = "pass --user and --password-file, or set NEXADB_USER and NEXADB_PASSWORD"
    }

    /// Applies only the environment variables.
    static func applyEnvironment(to options: inout ClientConnection.Options) throws(ClientError) {
        do {
            options.tls = try tls(isWanted: false, authority: nil, certificate: nil, key: nil, isInsecure: false)
        } catch {
            throw .refused(Refusal(payload: ["code": "BAD_REQUEST", "error": .string("\(error)")]))
        }
        options.username = NodeOptions.environment("NEXADB_USER")
        options.password = NodeOptions.environment("NEXADB_PASSWORD")
    }

    /// Options have priority over environment variables. Any TLS setting turns TLS on, so that a
    /// password never travels in plaintext because one switch was forgotten.
    static func tls(isWanted: Bool, authority: String?, certificate: String?, key: String?, isInsecure: Bool) throws -> ClientTLS?
    {
        let authority = authority ?? NodeOptions.environment("NEXADB_TLS_AUTHORITY")
        let certificate = certificate ?? NodeOptions.environment("NEXADB_TLS_CLIENT_CERT")
        let key = key ?? NodeOptions.environment("NEXADB_TLS_CLIENT_KEY")
        guard (certificate == nil) == (key == nil) else {
            throw ValidationError(
                "a client certificate needs both --tls-cert and --tls-key, or NEXADB_TLS_CLIENT_CERT and NEXADB_TLS_CLIENT_KEY")
        }
        let isSwitchedOn: Bool? = try tlsSwitch()
        guard isWanted || isSwitchedOn == true || authority != nil || certificate != nil else { return nil }
        guard isSwitchedOn != false else {
            throw ValidationError("NEXADB_TLS turns TLS off, but an option, another variable or the address asks for TLS")
        }
        do throws(TLSFailure) {
            var tls = try ClientTLS(authority: authority, identity: certificate.map { ($0, key!) }, isInsecure: isInsecure)
            tls.followsFiles = { Console.note("warning: the changed TLS files are not used: \($0)") }
            return tls
        } catch {
            throw ValidationError(error.description)
        }
    }

    /// NEXADB_TLS; nil if it is unset or empty.
    private static func tlsSwitch() throws -> Bool? {
        switch NodeOptions.environment("NEXADB_TLS") ?? "" {
        case "": nil
        case "1", "true": true
        case "0", "false": false
        case let text: throw ValidationError("NEXADB_TLS is '\(text)', which is none of 1, true, 0 and false")
        }
    }

    var hasTLSFlag: Bool { tls || tlsCa != nil || tlsCert != nil || tlsKey != nil || tlsInsecure }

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
