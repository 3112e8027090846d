// Judges a cluster by the STATUS responses of its nodes. Pure.

import NexaBlockingClient
import NexaWire

/// The STATUS of one node, or the reason why there is none.
struct NodeReport {
    struct Member {
        let name: String
        let endpoint: Endpoint
        let isVoter: Bool
    }

    let endpoint: Endpoint
    let status: MessagePackValue
    let failure: String?
    /// Hexadecimal; all zeros until a new node has joined.
    var clusterID: String? { replication["cluster_id"]?.stringValue }

    init(_ endpoint: Endpoint, status: MessagePackValue = .null, failure: String? = nil) {
        self.endpoint = endpoint
        self.status = status
        self.failure = failure
    }

    var replication: MessagePackValue { status["replication"] ?? .null }
    var name: String? { replication["name"]?.stringValue }
    var role: String? { status["role_in_cluster"]?.stringValue }
    var clusterVersion: String? { status["cluster_version"]?.stringValue }
    var epoch: UInt64? { status["engine"]?["epoch"]?.number }
    var durableLSN: UInt64? { status["engine"]?["durable_lsn"]?.number }
    var committedLSN: UInt64? { replication["committed_lsn"]?.number }
    var stalenessSeconds: Double? { replication["staleness_seconds"]?.doubleValue }
    var leaderAddress: String? { replication["leader"]?.stringValue }
    var joinedClusterID: String? { clusterID.flatMap { id in id.allSatisfy { $0 == "0" } ? nil : id } }

    /// Why `/health` fails. A standalone node reports only the engine's reasons.
    var healthProblem: String? {
        replication["healthProblem"]?.stringValue ?? status["engine"]?["writes_refused"]?.stringValue
            ?? status["engine"]?["background_failure"]?.stringValue
    }

    var members: [Member] { nodes(in: "members") }
    var replicas: [Member] { nodes(in: "replicas") }

    private func nodes(in field: String) -> [Member] {
        (replication[field]?.arrayValue ?? []).compactMap { member -> Member? in
            guard let name = member["name"]?.stringValue, let address = member["address"]?.stringValue,
                let endpoint = Endpoint(parsing: address)
            else { return nil }
            return Member(name: name, endpoint: endpoint, isVoter: field == "members" && member["voter"] != .bool(false))
        }
    }
}

struct ClusterHealth {
    /// A follower whose reads may be older than this is unhealthy.
    private static let stalenessSecondsMax: Double = 10

    let reports: [NodeReport]
    /// The cluster that most nodes belong to; in a tie, the one with the longest log.
    private let clusterID: String?

    init(_ reports: [NodeReport]) {
        self.reports = reports
        func weight(_ report: NodeReport) -> (Int, UInt64) {
            (reports.count { $0.clusterID == report.clusterID }, report.durableLSN ?? 0)
        }
        clusterID = reports.filter { $0.joinedClusterID != nil }.max { weight($0) < weight($1) }?.clusterID
    }

    /// The leader of the newest epoch.
    var leader: NodeReport? { reports.filter { $0.role == "leader" && belongs($0) }.max { $0.epoch ?? 0 < $1.epoch ?? 0 } }

    /// The leader's list, or without a leader the longest one.
    var members: [NodeReport.Member] {
        leader?.members ?? reports.filter(belongs).map(\.members).max { $0.count < $1.count } ?? []
    }

    var replicas: [NodeReport.Member] { leader?.replicas ?? reports.filter(belongs).flatMap(\.replicas) }

    var isHealthy: Bool { leader != nil && reports.allSatisfy { problem(of: $0) == nil } }

    func belongs(_ report: NodeReport) -> Bool { report.joinedClusterID == nil || report.clusterID == clusterID }

    func covers(_ member: NodeReport.Member) -> Bool {
        reports.contains { $0.name == member.name || $0.endpoint == member.endpoint }
    }

    func name(of report: NodeReport) -> String { report.name ?? member(at: report.endpoint)?.name ?? "-" }

    /// Nil if it is unknown which node has that address.
    func isVoter(_ report: NodeReport) -> Bool? {
        let name: String = name(of: report)
        let isNewcomer = report.replication["catching_up"] == .bool(true)
        return name == "-" ? nil : !isNewcomer && members.contains { $0.name == name && $0.isVoter }
    }

    /// Nil if the node is healthy.
    func problem(of report: NodeReport) -> String? {
        if let failure = report.failure { return failure }
        guard let name = report.name else { return "not in a cluster: it runs without --node-name" }
        guard belongs(report) else { return "belongs to another cluster" }
        if let member = member(at: report.endpoint), member.name != name { return "has the address of member \(member.name)" }
        if let healthProblem = report.healthProblem { return healthProblem }
        let isStale: Bool = report.stalenessSeconds ?? .infinity > Self.stalenessSecondsMax
        switch report.role {
        case "leader":
            return report.endpoint == leader?.endpoint ? nil : "another node leads, too"
        case "follower":
            let unconnected: [MessagePackValue] = leader?.replication["unconnected_followers"]?.arrayValue ?? []
            let isLost: Bool = unconnected.contains { $0["name"]?.stringValue == name && $0["state"] == "disconnected" }
            if isLost || report.leaderAddress == nil { return "not following" }
            // A node that copies a snapshot has no stream yet.
            if report.replication["catching_up"] == .bool(true) { return "catching up" }
            if report.replication["streaming"] == .bool(false) { return "not following" }
            return isStale ? "catching up" : nil
        default: return "neither leads nor follows"
        }
    }

    private func member(at endpoint: Endpoint) -> NodeReport.Member? { (members + replicas).first { $0.endpoint == endpoint } }
}
