// What a node knows of the other nodes of its cluster, read replicas included.
//
// The directory spreads by anti-entropy gossip along the replication tree (`ReplicaNode+Gossip`). Of
// two reports about a node the younger one wins. Ages are upper bounds, so a report never becomes
// younger by travelling. Safety does not depend on any of this.

struct NodeDirectory: Sendable {
    /// The members, the direct followers of a leader, and as many nodes again behind those.
    static let entryCountMax = 160

    struct Entry: Sendable {
        let id: NodeID
        /// Its age and its clock are those at local time 0, so neither changes as time passes.
        fileprivate(set) var report: NodeReport

        func age(at now: Microseconds) -> Microseconds { Microseconds(clamping: report.age + Int64(now)) }
    }

    private(set) var entries: [Entry] = []

    subscript(node: NodeID) -> Entry? { entries.first { $0.id == node } }

    func reports(at now: Microseconds) -> [NodeReport] { entries.map { $0.report.advanced(by: Int64(now)) } }

    /// Merges a report that was current at most `transit` ago. If the younger one has no clock, the
    /// other's is kept. When the directory is full, only a member is added.
    mutating func merge(_ received: NodeReport, transit: Microseconds, at now: Microseconds, isMember: (NodeID) -> Bool) {
        var report = received.delayed(by: Int64(transit)).advanced(by: -Int64(now))
        let id = NodeID(name: report.name)
        if let index = entries.firstIndex(where: { $0.id == id }) {
            var known = entries[index].report
            if report.age <= known.age { swap(&known, &report) }
            known.clock = known.clock ?? report.clock
            known.hasOwner = known.hasOwner || report.hasOwner
            entries[index].report = known
        } else if entries.count < Self.entryCountMax - ClusterConfiguration.memberCountMax || isMember(id) {
            entries.append(Entry(id: id, report: report))
        }
    }

    mutating func removeAll(where isGone: (Entry) -> Bool) { entries.removeAll(where: isGone) }
}

/// Bounds the transit time of gossip on one connection, as NTP measures round-trip delay: each
/// message echoes the other side's last timestamp and says for how long it held that.
struct GossipLink: Sendable {
    /// Nothing on the connection was sent before this.
    let openedAt: Microseconds
    private var theirSentAt: Microseconds = 0
    private var receivedAt: Microseconds = 0
    var timer = RetryTimer()

    init(openedAt: Microseconds) { self.openedAt = openedAt }

    /// The other side has sent a report of its own.
    var hasResponded: Bool { theirSentAt > 0 }

    func timestamps(at now: Microseconds) -> Topology.Timestamps {
        Topology.Timestamps(sentAt: max(1, now), echo: theirSentAt, held: now - receivedAt)
    }

    /// Returns an upper bound on the time for which the message was in transit.
    mutating func receive(_ timestamps: Topology.Timestamps, at now: Microseconds) -> Microseconds {
        (theirSentAt, receivedAt) = (timestamps.sentAt, now)
        return now - min(now, timestamps.echo > 0 ? timestamps.echo + timestamps.held : openedAt)
    }
}
