// `nexadb serve`: runs a node until it is stopped.

import ArgumentParser
import Glibc
import Logging
import NexaBackupService
import NexaGateway
import NexaServer
import NexaSettings
import NexaSystem
import NexaTools

struct Serve: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Run a node.",
        discussion: """
            Flags override NEXADB_* variables (--max-frame is NEXADB_MAX_FRAME), which override the --config file ('name \
            = value' lines). An unknown name is an error in each of them. --print-config shows the result.
            """)

    @Option(help: "Configuration file (also NEXADB_CONFIG).") var config: String?
    @Flag(help: "Print the effective settings and exit.") var printConfig = false
    @Flag(name: .customLong("no-http"), help: "No gateway: the same as --http-port off.") var hasNoHTTP = false
    @OptionGroup(title: "Settings") var settings: ServeSettings

    func run() async throws {
        let configuration: ServerConfiguration
        do throws(ConfigurationError) {
            let flags = settings.flags + (hasNoHTTP ? [("http-port", "off")] : [])
            configuration = try ConfigurationSources.gathered(flags: flags, config: config)
        } catch {
            throw ValidationError(error.description)
        }
        if printConfig {
            Console.say(ConfigurationSources.print(configuration), end: "")
            return
        }
        ProcessSetup.prepare()
        ProcessSetup.tuneAllocator(memory: configuration.memory)
        let logger = Logger(label: "nexadb") { _ in
            StderrLogHandler(threshold: configuration.logThreshold, format: configuration.logFormat)
        }
        IOErrorLog.setHandler { activity, error in logger.error("\(activity) failed", metadata: ["reason": "\(error)"]) }
        let service = NodeService(
            configuration: configuration, logger: logger, openGateway: GatewayServer.open, startBackups: BackupService.start
        ) { node, gateway in
            var line = StartLine(node: node, gateway: gateway).text + "\n"
            line.withUTF8 { _ = write(STDOUT_FILENO, $0.baseAddress, $0.count) }
        }
        do {
            try BackupService.check(configuration)
            try await service.runUntilSignalled()
        } catch {
            var line = "nexadb: \(error)\n"
            line.withUTF8 { _ = write(STDERR_FILENO, $0.baseAddress, $0.count) }
            throw ExitCode.failure
        }
    }
}
