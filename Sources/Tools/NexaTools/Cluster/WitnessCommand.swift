// `nexadb witness`: the third voter of a cluster with two nodes.

import ArgumentParser
import Glibc
import Logging
import NexaSettings
import NexaSystem
import NexaTLS
import NexaWitness

struct WitnessCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "witness", abstract: "Run a witness, the tie-breaker of a two-node cluster.",
        discussion: """
            Two nodes cannot distinguish a failed peer from a network partition. A witness on a third machine records which node \
            leads and which is up to date, so that either can continue alone without split brain. It stores no documents, needs \
            a few MiB of memory, and serves any number of clusters. It may be down while both nodes are up.

            EXAMPLES
              db3$ nexadb witness --host db3 --password-file /etc/nexadb/witness --data-dir /var/lib/nexadb-witness
              db1$ nexadb serve ... --coordination witness://db3:6972 --coordination-password-file /etc/nexadb/witness
              db1$ nexadb status --host db3 --port 6972 --password-file /etc/nexadb/witness

            EXIT CODES  0 stopped by a signal, 1 it could not start, 64 usage error.
            """)

    @Option(name: [.customLong("data-dir"), .customLong("data")], help: "Directory of its records.") var directory = "./witness"
    @Option(help: "Address to listen on.") var host = "127.0.0.1"
    @Option(help: "Port to listen on; 0 picks a free one.") var port = WitnessConfiguration.portDefault
    @Option(help: "File whose first line is the password that nodes must present.") var passwordFile: String?
    @Option(help: "PEM file of the certificate; enables TLS 1.3.") var tlsCert: String?
    @Option(help: "PEM file of the certificate's key.") var tlsKey: String?
    @Option(help: "PEM file of the CA for client certificates, which nodes must then present.") var tlsCa: String?
    @Flag(help: "Listen beyond loopback without a password.") var insecure = false
    @Option(help: "text or json.") var logFormat = "text"

    func validate() throws {
        guard (0...65_535).contains(port) else { throw ValidationError("--port is 0 to 65535") }
        guard ClusterMember.host(parsing: host) != nil else { throw ValidationError("--host is an address without a port") }
        guard (tlsCert == nil) == (tlsKey == nil) else { throw ValidationError("--tls-cert and --tls-key are given together") }
        guard tlsCa == nil || tlsCert != nil else { throw ValidationError("--tls-ca needs --tls-cert and --tls-key") }
        guard LogFormat(rawValue: logFormat) != nil else { throw ValidationError("--log-format is text or json") }
    }

    func run() async throws {
        let configuration = try configuration()
        ProcessSetup.prepare()
        // The witness writes to disk before it responds, so it can end at any time.
        for number in [SIGTERM, SIGINT] { signal(number) { _ in _exit(0) } }
        let format = LogFormat(rawValue: logFormat) ?? .text
        let logger = Logger(label: "nexadb") { _ in StderrLogHandler(threshold: .info, format: format) }
        IOErrorLog.setHandler { activity, error in logger.error("\(activity) failed", metadata: ["reason": "\(error)"]) }
        do {
            let witness = try await Witness.start(configuration, logger: logger)
            Console.say(
                "nexadb witness \(NodeIdentity.currentVersion) listening on \(HostText.bracketed(configuration.host)):\(witness.port), "
                    + "records in \(directory)")
            await witness.end()
        } catch {
            var line = "nexadb: \(error)\n"
            line.withUTF8 { _ = write(STDERR_FILENO, $0.baseAddress, $0.count) }
            throw ExitCode.failure
        }
    }

    private func configuration() throws -> WitnessConfiguration {
        var configuration = WitnessConfiguration()
        configuration.directory = directory.count > 1 && directory.hasSuffix("/") ? String(directory.dropLast()) : directory
        configuration.host = ClusterMember.host(parsing: host) ?? host
        configuration.port = port
        configuration.isInsecure = insecure
        configuration.tlsFiles = tlsCert.flatMap { certificate in
            tlsKey.map { ServerTLS.Files(certificate: certificate, key: $0, clientAuthority: tlsCa) }
        }
        if let passwordFile {
            let password = try LogInOptions.firstLine(of: passwordFile)
            guard !password.isEmpty else { throw ValidationError("--password-file: the first line of \(passwordFile) is empty") }
            configuration.password = password
        }
        return configuration
    }
}
