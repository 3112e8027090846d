import ArgumentParser
import Glibc
import NexaBlockingClient
import NexaDoctor
import NexaSettings
import NexaShell
import NexaWire

/// `nexadb doctor`: checks the machine for common problems. The measurements are here; `NexaDoctor` evaluates them.
struct Doctor: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Check this machine for common problems and suggest fixes.",
        discussion: """
            Checks the open file limit, the memory limit, the file system of the data directory and its sync latency, \
            the clock, the ports and huge pages, against the settings from --config, NEXADB_* variables and the options. \
            If a node is running on the data directory, its limits are checked. Changes nothing; the sync test writes an \
            unnamed temporary file for up to a second.

            EXAMPLES
              nexadb doctor
              sudo -u nexadb nexadb doctor --config /etc/nexadb/nexadb.conf --data-dir /var/lib/nexadb

            EXIT CODES  0 a node can run here, 1 a problem prevents that or endangers its data, 64 invalid setting.
            """)

    @Option(help: "Configuration file (also NEXADB_CONFIG).") var config: String?
    @Option(help: "Directory of the node's data. (default: ./data)") var dataDir: String?
    @Option(help: "Address to listen on. (default: 127.0.0.1)") var host: String?
    @Option(help: "Port of the NEXA protocol. (default: 6970)") var port: String?
    @Flag(help: "Print the findings as JSON.") var json = false

    func run() throws {
        let findings = Self.findings(try settings())
        if json {
            Console.say(JSONLayout.pretty(.array(findings.map(Self.value))))
        } else {
            for finding in findings {
                Console.say("\(Console.left(finding.verdict.rawValue, 5)) \(Console.left(finding.name, 12)) \(finding.found)")
                if let advice = finding.advice { Console.say("\(Console.left("", 19))-> \(advice)") }
            }
        }
        if findings.contains(where: { $0.verdict == .problem }) { throw ToolExit.failed }
    }

    private func settings() throws -> ServerConfiguration {
        let flags = [("data-dir", dataDir), ("host", host), ("port", port)].compactMap { name, text in
            text.map { (name: name, text: $0) }
        }
        do throws(ConfigurationError) {
            let own: ServerConfiguration = try ConfigurationSources.gathered(flags: flags, config: config)
            guard let node = MachineFacts.holder(of: own.dataDirectory) else { return own }
            return try ConfigurationSources.gathered(flags: flags, config: config, process: String(node))
        } catch {
            throw ValidationError(error.description)
        }
    }

    static func findings(_ settings: ServerConfiguration) -> [Finding] {
        let directory = settings.dataDirectory
        let node = MachineFacts.holder(of: directory)
        let process = node.map(String.init) ?? "self"
        let limit = MachineFacts.openFilesLimit(process)
        var findings = [
            OpenFilesCheck.finding(
                limit: limit, reserve: DescriptorBudget(limit: limit).reservedCount(settings),
                connectionCountMax: settings.connectionCountMax
                    + (settings.httpAddress == nil ? 0 : settings.httpConnectionCountMax))
        ]
        if let memoryLimit = settings.memoryLimit {
            findings.append(
                MemoryCheck.finding(
                    memory: settings.memory.value, isFitted: settings.memoryOrigin != nil, peak: settings.peakByteCount,
                    limit: memoryLimit.byteCount, isGroup: memoryLimit.isControlGroup, advice: settings.memoryAdvice))
        }
        if node != nil, let suggested = try? suggestedMemory(settings) {
            findings.append(MemoryCheck.finding(suggested: suggested))
        }
        let place = MachineFacts.existing(directory)
        if let facts = MachineFacts.fileSystem(place) { findings.append(FileSystemCheck.finding(facts, directory: directory)) }
        findings.append(SyncCheck.finding(seconds: SyncProbe.run(in: place)))
        findings.append(ClockCheck.finding(MachineFacts.clock()))
        findings += ports(settings).map { setting, host, port in
            PortCheck.finding(
                setting: setting, host: host, port: port, state: PortProbe.state(host: host, port: port), nodeRuns: node != nil)
        }
        findings.append(HugePagesCheck.finding(setting: MachineFacts.text("/sys/kernel/mm/transparent_hugepage/enabled")))
        return findings
    }

    /// Asks the running node, with the login from the environment.
    private static func suggestedMemory(_ settings: ServerConfiguration) throws -> String? {
        let options = try NodeOptions.parse(["--host", settings.host, "--port", "\(settings.port)", "--timeout", "2"])
        let status = try ClientConnection.open(options.endpoint(), options.clientOptions(name: "nexadb-doctor")).request(.status)
            .payload
        // Another node may have that port.
        let id = MachineFacts.text(settings.dataDirectory + "/node-id")?.filter { !$0.isWhitespace }
        let reported = id.map { NodeIdentity(id: $0).named(settings.nodeName).id }
        return status["node_id"]?.stringValue == reported ? status["suggested_memory"]?.stringValue : nil
    }

    /// The configured ports, without those that the system chooses.
    private static func ports(_ settings: ServerConfiguration) -> [(setting: String, host: String, port: Int)] {
        var ports = [(setting: "port", host: settings.host, port: settings.port)]
        if let address = settings.httpAddress { ports.append(("http-port", address.host, address.port)) }
        if let port = settings.adminPort { ports.append(("admin-port", settings.adminHost, port)) }
        return ports.filter { $0.port != 0 }
    }

    private static func value(_ finding: Finding) -> MessagePackValue {
        [
            "name": .string(finding.name), "verdict": .string(finding.verdict.rawValue), "found": .string(finding.found),
            "advice": finding.advice.map { .string($0) } ?? .null,
        ]
    }
}
