// Decides whether a node may start on a data directory, and whether its votes and acknowledgements
// still count. Pure. The first row that applies wins.
//
//     the directory has other members, and the node would lead alone     refuse
//     it has promised nothing yet, or is provisional already             start
//     the name differs, or the directory is a copy                       suspend
//     the log ends before the stored commit point                        suspend
//     the member's address has changed                                   suspend
//     the new members include less than half of the old ones             suspend
//     else                                                               start

import NexaSystem

/// Why a member is suspended (`Standing.suspended`).
package enum Suspension: Equatable, Sendable {
    case renamed(from: String)
    case copied
    /// The directory lacks records or votes that it once had.
    case reverted
    case moved(from: String)
    case otherMembers
    /// Another process runs under this name, at this address.
    case duplicate(String)
}

package struct StartDecision: Equatable, Sendable {
    /// If not empty, the node must not start: it would write without these members.
    package private(set) var abandonedMembers: [Member] = []
    package private(set) var suspension: Suspension?
    /// The stored membership with new addresses; nil if none has changed.
    package private(set) var readdressed: ClusterConfiguration?

    /// - Parameters:
    ///   - owner: Nil for a directory that a release before 1.1 or a restore has written.
    ///   - isCopy: A file that records its own identity has another one.
    package init(_ setup: NodeSetup, _ state: DurableState, owner: DirectoryOwner?, isCopy: Bool) {
        let known = Self.knownMembers(stored: state.configuration, owner: owner, topology: state.topology)
        if setup.rules.contains(.adoptsEditedAddresses), let stored = state.configuration {
            readdressed = Self.readdress(stored, setup, previous: owner)
        }
        let members = (readdressed ?? state.configuration ?? setup.configuration).members
        if members.map(\.id) == [setup.id], setup.follow == nil {
            if known.count > 1, state.end > 0, setup.rules.contains(.refusesToLeadAlone) { abandonedMembers = known }
            return
        }
        let hasPromised = state.vote.standing == .member || state.vote.standing == .founder && state.vote.leader != nil
        guard state.clusterID != .none, hasPromised else { return }
        suspension = Self.suspension(setup, state, owner, isCopy: isCopy, known: known, members: members)
    }

    /// The members of the cluster as the directory last knew them.
    package static func knownMembers(stored: ClusterConfiguration?, owner: DirectoryOwner?, topology: StoredTopology?) -> [Member]
    {
        if let stored { return stored.members }
        if let owner, !owner.members.isEmpty { return owner.members }
        return topology?.members ?? []
    }

    private static func suspension(
        _ setup: NodeSetup, _ state: DurableState, _ owner: DirectoryOwner?, isCopy: Bool, known: [Member],
        members: [Member]
    ) -> Suspension? {
        if let owner, owner.name != setup.name, setup.rules.contains(.suspendsRenamed) { return .renamed(from: owner.name) }
        if isCopy, setup.rules.contains(.suspendsCopies) { return .copied }
        if state.commitHint > state.end, setup.rules.contains(.suspendsRepaired) { return .reverted }
        guard known.count > 1 else { return nil }
        // A clone of the whole volume keeps its inodes, and differs only in its settings.
        if let owner, let before = known.first(where: { $0.id == setup.id })?.address,
            setup.rules.contains(.suspendsMoved)
        {
            let after = members.count > 1 ? members.first { $0.id == setup.id }?.address : nil
            if after ?? before != before || owner.address == before && setup.address != before { return .moved(from: before) }
        }
        let keptCount = known.count { old in members.contains { $0.id == old.id } }
        return members.count > 1 && 2 * keptCount < known.count ? .otherMembers : nil
    }

    /// The stored membership overrides the `members` setting, which may be out of date. An address
    /// that has been edited in the setting since the last start is newer than both.
    private static func readdress(_ stored: ClusterConfiguration, _ setup: NodeSetup, previous: DirectoryOwner?)
        -> ClusterConfiguration?
    {
        let setting = setup.configuredPeers
        // Without a record of the last setting, only a move of this node shows that it was edited.
        let hasMoved =
            stored.member(setup.id)?.address != setup.address && setup.configuration.member(setup.id)?.address == setup.address
        let edited = previous.map { previous in setting.filter { !previous.members.contains($0) } } ?? (hasMoved ? setting : [])
        let changed = edited.reduce(stored) { $0.readdressing($1.id, to: $1.address) }
        return changed == stored ? nil : changed
    }
}
