/// Decides which cluster a client or tool uses: see "Cluster identity" in
/// clients/conformance/README.md. Pure: the time is an argument.
///
/// Invariant: the pinned id never changes.
package struct ClusterIdentity: Sendable {
    /// What a node says about its cluster.
    package enum Report: Sendable, Equatable {
        case standalone
        /// A node without an id yet.
        case unknown
        case cluster(String)

        /// From the fields `role_in_cluster` and `cluster_id` of CONNECT.
        init(role: String?, clusterID: String?) {
            self = role ?? "single" == "single" ? .standalone : clusterID.map(Self.cluster) ?? .unknown
        }

        fileprivate var id: String? { if case .cluster(let id) = self { id } else { nil } }
    }

    /// How long the other seeds have to respond after the first one.
    private static let seedWait = Duration.seconds(1)

    /// Whether nodes may be used.
    package private(set) var isSettled = false
    /// Describes a tie between clusters.
    package private(set) var conflict: String?
    private let seeds: Set<String>
    private var pinned: (id: String, source: String)?
    /// The latest report of each reachable node.
    private var reports: [String: Report] = [:]
    private var untried: Set<String>
    private var deadline: ContinuousClock.Instant?

    package init(seeds: [String]) {
        self.seeds = Set(seeds)
        untried = Set(seeds)
    }

    /// - Parameter report: Nil if connecting failed.
    package mutating func record(_ report: Report?, from address: String, now: ContinuousClock.Instant) {
        guard pinned == nil else { return }
        untried.remove(address)
        reports[address] = report
        if report != nil, deadline == nil { deadline = now + Self.seedWait }
        settle(now: now)
    }

    /// Compares the reports so far.
    package mutating func settle(now: ContinuousClock.Instant) {
        guard pinned == nil, let deadline, !reports.isEmpty else { return }
        let ofSeeds = reports.filter { seeds.contains($0.key) }
        let hasMajority = Dictionary(grouping: ofSeeds.values, by: \.id).values.contains { 2 * $0.count > seeds.count }
        guard hasMajority || untried.isEmpty || now >= deadline else { return }
        let voters = ofSeeds.values.contains { $0.id != nil } ? ofSeeds : reports
        let votes = voters.compactMapValues(\.id).sorted { $0.key < $1.key }
        let byID = Dictionary(grouping: votes, by: \.value)
        let most = byID.values.map(\.count).max()
        let winners = byID.filter { $0.value.count == most }.keys.sorted()
        (isSettled, conflict) = (winners.count < 2, nil)
        if !isSettled {
            let nodes = votes.map { "\($0.key) is in \($0.value)" }.joined(separator: ", ")
            conflict = "the seeds belong to different clusters, \(winners.joined(separator: " and ")) (\(nodes))"
        } else if let vote = votes.first(where: { $0.value == winners.first }) {
            pinned = (vote.value, vote.key)
        }
    }

    /// Why a node is known to be outside the pinned cluster; nil if it may be used.
    package func mismatch(_ report: Report, of address: String) -> String? {
        guard let pinned, report != .unknown, report.id != pinned.id else { return nil }
        let what = report.id.map { "belongs to cluster \($0)" } ?? "is a standalone node"
        return "\(address) \(what), but this client uses cluster \(pinned.id), first seen at \(pinned.source)"
    }
}
