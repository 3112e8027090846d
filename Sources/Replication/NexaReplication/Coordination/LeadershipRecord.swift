// What a witness or etcd keeps of a cluster: who leads, and the voters of which a quorum has every committed record.
//
//     nexadb leadership 1          the form of the text
//     cluster 0123..ef             32 hexadecimal digits
//     epoch 7
//     leader a
//     voters a b
//     settled yes                  no: until all voters have seen it
//
// Only one of `voters` can become the leader. A leader that misses a voter takes it out of the record before it commits without it, and
// puts it back when it has everything again: so with two nodes each can go on alone, and never both.

import NexaSystem

package struct LeadershipRecord: Hashable, Sendable {
    package var clusterID: ClusterID
    package var epoch: Epoch
    package var leader: NodeID
    package var voters: [NodeID]
    /// False from its beginning until all voters have said that they use this record.
    package var isSettled: Bool

    package init(clusterID: ClusterID, epoch: Epoch, leader: NodeID, voters: [NodeID], isSettled: Bool) {
        self.clusterID = clusterID
        self.epoch = epoch
        self.leader = leader
        self.voters = voters
        self.isSettled = isSettled
    }

    /// What becomes of a request.
    package enum Outcome: Hashable, Sendable {
        case answer(CoordinationEvent)
        /// Answer so once this record has taken the place of the one that was read.
        case write(LeadershipRecord, then: CoordinationEvent)
    }

    /// The rules of the record, for every store. `present` was just read.
    package static func decide(
        _ request: CoordinationRequest, present: LeadershipRecord?, configuration: ClusterConfiguration
    ) -> Outcome {
        switch request {
        case .read: return .answer(.present(present))
        case .acquire(let claim): return acquire(claim, present, configuration)
        case .setVoters(let voters, let epoch, let settles):
            guard var next = present else { return .answer(.missing(epoch)) }
            guard next.epoch == epoch else { return .answer(next.epoch < epoch ? .missing(epoch) : .lost(epoch)) }
            // A delayed claim of this leader has recreated a lost record, which may have been of a
            // later epoch.
            guard next.isSettled || settles else { return .answer(.missing(epoch)) }
            next.voters = voters
            next.isSettled = true
            return .write(next, then: .votersSet(voters, epoch: epoch))
        case .restore(let record):
            // An earlier request may have written the record although its answer was lost, or an older claim has begun a new
            // record.
            if let present, present.epoch > record.epoch { return .answer(.lost(record.epoch)) }
            return .write(record, then: .votersSet(record.voters, epoch: record.epoch))
        }
    }

    private static func acquire(
        _ claim: LeadershipClaim, _ stored: LeadershipRecord?, _ configuration: ClusterConfiguration
    ) -> Outcome {
        guard configuration.isVoter(claim.node) else { return .answer(.refused("not a voter of this cluster")) }
        if let stored, stored.clusterID != claim.clusterID {
            return .answer(
                .refused(
                    "the record belongs to another cluster: use a unique name (/NAME), or remove the record from the coordinator")
            )
        }
        // The claimant knows a later epoch, so the record has been rolled back and counts as lost.
        let present = stored.flatMap { $0.epoch >= claim.floor ? $0 : nil }
        if let present {
            guard claim.isForced || present.voters.contains(claim.node) else {
                let names = present.voters.map { id in configuration.member(id)?.name ?? "\(id)" }
                return .answer(
                    .refused("\(names.joined(separator: " and ")) continued without this node, which may lack committed writes"))
            }
        }
        let everybody = configuration.members.filter(\.isVoter).map(\.id)
        let next = LeadershipRecord(
            clusterID: claim.clusterID,
            epoch: configuration.nextEpoch(after: max(claim.floor, present?.epoch ?? 0), for: claim.node),
            leader: claim.node, voters: claim.isForced ? [claim.node] : present?.voters ?? everybody,
            isSettled: claim.isForced || present?.isSettled ?? false)
        return .write(next, then: .acquired(next.epoch, next))
    }
}

// MARK: - As text

extension LeadershipRecord {
    private static let title = "nexadb leadership 1"

    /// Readable with `etcdctl get`. Nodes that are no members any more stand with their number.
    package func text(_ configuration: ClusterConfiguration) -> String {
        func name(_ node: NodeID) -> String { configuration.member(node)?.name ?? "#" + String(node.rawValue, radix: 16) }
        let cluster = [clusterID.high, clusterID.low].map { half in
            let digits = String(half, radix: 16)
            return String(repeating: "0", count: 16 - digits.count) + digits
        }
        return """
            \(Self.title)
            cluster \(cluster.joined())
            epoch \(epoch)
            leader \(name(leader))
            voters \(voters.map(name).joined(separator: " "))
            settled \(isSettled ? "yes" : "no")

            """
    }

    /// Nil when it is no such text. Lines of later versions are stepped over.
    package init?(text: String) {
        let lines = text.split(whereSeparator: \.isNewline)
        guard lines.first.map(String.init) == Self.title else { return nil }
        var fields: [Substring: Substring] = [:]
        for line in lines.dropFirst() {
            guard let space = line.firstIndex(of: " ") else { continue }
            fields[line[..<space]] = line[line.index(after: space)...]
        }
        func node(_ name: Substring) -> NodeID? {
            name.first == "#" ? UInt64(name.dropFirst(), radix: 16).map(NodeID.init(rawValue:)) : NodeID(name: String(name))
        }
        guard let cluster = fields["cluster"], cluster.utf8.count == 32, let high = UInt64(cluster.prefix(16), radix: 16),
            let low = UInt64(cluster.suffix(16), radix: 16), let epoch = fields["epoch"].flatMap({ Epoch($0) }), epoch < .tooHigh,
            let leader = fields["leader"].flatMap(node), let settled = fields["settled"]
        else { return nil }
        let names = (fields["voters"] ?? "").split(separator: " ")
        let voters = names.compactMap(node)
        guard !voters.isEmpty, voters.count == names.count, voters.count <= ClusterConfiguration.memberCountMax else {
            return nil
        }
        self.init(
            clusterID: ClusterID(high: high, low: low), epoch: epoch, leader: leader, voters: voters, isSettled: settled == "yes")
    }
}
