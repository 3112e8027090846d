import ArgumentParser
import Glibc
import NexaBlockingClient
import NexaWire

/// `nexadb cluster status`: prints one row per node.
struct ClusterStatus: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "status", abstract: "Show the role, epoch, position, lag, vote and health of each member.",
        discussion: """
            With one address it finds and checks all members of that node's cluster, and also lists its read replicas, \
            which do not affect the exit code. With several it checks exactly those nodes.

            EXAMPLES
              nexadb cluster status db1
              nexadb cluster status db1 db2 db3 --watch 1

            EXIT CODES  0 one node leads and all are healthy, 1 otherwise.
            """)

    @Argument(help: "HOST:PORT of one node, or of each node to check.") var nodes: [NodeAddress]
    @Option(help: "Refresh at this interval, in seconds.") var watch: Double?
    @Option(help: "Seconds to wait for a node.") var timeout: Double = 3

    func validate() throws {
        try validateSeconds(timeout, of: "--timeout")
        guard !nodes.isEmpty else { throw ValidationError("name a node: HOST:PORT") }
    }

    func run() throws {
        var health = ClusterHealth([])
        while true {
            health = nodes.count == 1 ? discover(known: health.members) : ClusterHealth(nodes.map { report(of: $0.endpoint) })
            if watch != nil, Console.isOutputTerminal { print("\u{1B}[2J\u{1B}[H", terminator: "") }
            for line in Console.columns(Self.table(nodes.count == 1 ? addingReplicas(to: health) : health)) { Console.say(line) }
            let unchecked: [String] = health.members.filter { !health.covers($0) }.map(\.name)
            if !unchecked.isEmpty { Console.note("members not checked: \(unchecked.joined(separator: ", "))") }
            if health.leader == nil {
                Console.complain(health.reports.contains { $0.role != nil } ? "no node leads" : "no node reported its status")
            }
            guard let watch else {
                if !health.isHealthy { throw ToolExit.failed }
                return
            }
            usleep(UInt32(max(0.1, min(watch, 3_600)) * 1e6))
        }
    }

    /// Asks the seed, its leader, and then the members. `known` keeps `--watch` going when the seed is down.
    private func discover(known: [NodeReport.Member]) -> ClusterHealth {
        let seed: NodeReport = report(of: nodes[0].endpoint)
        var health = ClusterHealth([seed])
        if seed.role != "leader", let address = seed.leaderAddress, let endpoint = Endpoint(parsing: address),
            endpoint != seed.endpoint
        {
            health = ClusterHealth([seed, report(of: endpoint)])
        }
        // A second pass follows the list of a leader that the first one has found.
        for members in [health.members.isEmpty ? known : health.members, nil] {
            let missing: [NodeReport.Member] = (members ?? health.members).filter { !health.covers($0) }
            health = ClusterHealth(health.reports + missing.map { report(of: $0.endpoint) })
        }
        return ClusterHealth(health.reports.sorted { health.name(of: $0) < health.name(of: $1) })
    }

    private func addingReplicas(to health: ClusterHealth) -> ClusterHealth {
        health.replicas.reduce(health) { $0.covers($1) ? $0 : ClusterHealth($0.reports + [report(of: $1.endpoint)]) }
    }

    private func report(of endpoint: Endpoint) -> NodeReport {
        let node = NodeAddress(endpoint)
        do throws(ClientError) {
            return NodeReport(endpoint, status: try node.connect(timeout: timeout).request(.status).payload)
        } catch {
            return NodeReport(endpoint, failure: (error.code == nil ? "down: " : "") + error.description)
        }
    }

    /// Scripts read the first three columns by position. The last one is free text.
    private static func table(_ health: ClusterHealth) -> [[String]] {
        func text(_ number: UInt64?) -> String { number.map { "\($0)" } ?? "-" }
        let newest: UInt64 = health.reports.filter(health.belongs).compactMap(\.durableLSN).max() ?? 0
        let header: [String] = [
            "NODE", "ADDRESS", "ROLE", "EPOCH", "LSN", "BEHIND", "COMMITTED", "STALENESS", "LEADER", "VERSION", "VOTER", "HEALTH",
        ]
        return [header]
            + health.reports.map { report -> [String] in
                let follows: Bool = report.name != nil && report.role != "leader"
                let behind: UInt64? = health.belongs(report) ? report.durableLSN.map { newest - $0 } : nil
                let staleness: String? = follows ? report.stalenessSeconds.map { Console.fixed($0, 2) + " s" } : nil
                return [
                    health.name(of: report), report.endpoint.description, report.role ?? "-", text(report.epoch),
                    text(report.durableLSN), text(behind), text(report.committedLSN), staleness ?? "-",
                    follows ? report.leaderAddress ?? "none" : "-", report.clusterVersion ?? "-",
                    health.isVoter(report).map { $0 ? "yes" : "no" } ?? "-",
                    health.problem(of: report) ?? "ok",
                ]
            }
    }
}
