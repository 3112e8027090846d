// When a leader last heard from each of the other voters: the input of check quorum.
//
// A voter that announced its shutdown counts like any other silent one, because it may restart where
// this leader cannot reach it. Only the voters that an operator gave up with `--accept-loss` are left
// out, until they acknowledge again.

struct VoterPresence: Sendable {
    private struct Voter: Sendable {
        let node: NodeID
        var heardAt: Microseconds
        var isWrittenOff = false
    }

    private var voters: [Voter]

    /// `isForced`: an operator promoted this leader and vouches that the other voters are gone.
    init(configuration: ClusterConfiguration, own id: NodeID, since: Microseconds, isForced: Bool) {
        voters = configuration.voterIDs.filter { $0 != id }.map {
            Voter(node: $0, heardAt: since, isWrittenOff: isForced)
        }
    }

    /// The members have changed. The previous ones stay in the list as long as they count.
    mutating func adopt(
        _ members: ClusterConfiguration, beside previous: ClusterConfiguration, own id: NodeID, at moment: Microseconds
    ) {
        let nodes = Set(members.voterIDs + previous.voterIDs)
        voters = nodes.filter { $0 != id }.map { node in
            voters.first { $0.node == node } ?? Voter(node: node, heardAt: moment)
        }
    }

    /// The voter sent a message on its replication stream. One that `isStreaming` may have caught up,
    /// and so may vote.
    mutating func heard(_ node: NodeID, at moment: Microseconds, isStreaming: Bool = true) {
        guard let index = voters.firstIndex(where: { $0.node == node }) else { return }
        voters[index].heardAt = max(voters[index].heardAt, moment)
        if isStreaming { voters[index].isWrittenOff = false }
    }

    var hasWrittenOffVoter: Bool { voters.contains(where: \.isWrittenOff) }

    mutating func writeOff(_ node: NodeID) {
        guard let index = voters.firstIndex(where: { $0.node == node }) else { return }
        voters[index].isWrittenOff = true
    }

    /// This process was paused and has unread messages: no voter counts as silent before `moment`.
    mutating func wakeUp(at moment: Microseconds) {
        for index in voters.indices { voters[index].heardAt = max(voters[index].heardAt, moment) }
    }

    /// Since when enough voters to form `quorum` have been silent; `.max` if the others are too few.
    func silentSince(_ quorum: VoteQuorum) -> Microseconds {
        let times = voters.filter { !$0.isWrittenOff && quorum.voters.contains($0.node) }.map(\.heardAt)
        return times.count < quorum.needed ? .max : times.sorted()[quorum.needed - 1]
    }
}
