// Derives the state machine's initial state from the settings, the engine and the data directory.

import Logging
import NexaReplication
import NexaSettings
import NexaStorage
import NexaSystem

struct StartupState {
    private let configuration: ServerConfiguration
    private let environment: ReplicationEnvironment

    /// `port` is the port on which this node listens.
    static func load(
        _ configuration: ServerConfiguration, _ environment: ReplicationEnvironment, port: Int
    ) throws -> (NodeSetup, DurableState) {
        let loader = StartupState(configuration: configuration, environment: environment)
        let stored = try CoordinationFile.load(directory: environment.directory, fileSystem: environment.fileSystem)
        let setup = loader.makeSetup(port: port, stored: stored)
        return (setup, try loader.durableState(setup, stored))
    }

    private func makeSetup(port: Int, stored: HardState?) -> NodeSetup {
        let name = configuration.nodeName ?? environment.identity.id
        let host = HostText.bracketed(configuration.host)
        let address = configuration.advertise ?? "\(host):\(port)"
        let members =
            configuration.members.isEmpty
            ? [Member(name: name, address: address)] : configuration.members.map { Member(name: $0.name, address: $0.address) }
        var setup = NodeSetup(
            name: name, address: address,
            configuration: ClusterConfiguration(
                members: members, commitQuorum: configuration.commitQuorum > 0 ? configuration.commitQuorum : nil),
            options: configuration.replicationOptions, follow: configuration.follow)
        // The last leader campaigns again, whatever `follow` says. If another node leads by now, the
        // members redirect it.
        if stored?.vote.leader == setup.id { setup.follow = nil }
        setup.incarnation = .random(in: 1 ... .max)
        setup.clusterVersionMax = configuration.clusterVersionMax ?? .latest
        setup.hasCoordinator = configuration.coordination != nil
        setup.wantsSnapshot = configuration.startsWithSnapshot
        if configuration.replicationCompression != .off { setup.features = [HandshakeFlag.lz4] }
        if configuration.hasTemporarySlot { setup.features.append(HandshakeFlag.temporarySlot) }
        return setup
    }

    /// A node that belongs to no cluster and follows nobody bootstraps one, unless it first learns
    /// of an existing cluster.
    private func durableState(_ setup: NodeSetup, _ stored: HardState?) throws -> DurableState {
        try environment.engine.follow()
        let point = environment.engine.durablePoint
        guard let history = NexaReplication.EpochHistory(environment.engine.epochHistory) else {
            throw StartError("the epochs of the log contradict each other: \(environment.engine.epochHistory)")
        }
        // An empty store is already in epoch 1, and no leader may reuse that number.
        var vote = stored?.vote ?? Vote(epoch: 0, leader: nil)
        if vote.epoch < environment.engine.epoch {
            vote = Vote(epoch: environment.engine.epoch, leader: nil, standing: vote.standing)
        }
        // With an external coordinator or an explicit commit quorum, the setting defines the members.
        let isStatic = setup.hasCoordinator || configuration.commitQuorum > 0
        let members = isStatic ? nil : try MembersFile.load(directory: environment.directory, fileSystem: environment.fileSystem)
        let slots = storedSlots()
        var state = DurableState(
            clusterID: stored?.clusterID ?? .none, vote: vote, history: history,
            end: point.lsn, chain: point.chain, oldestLSN: environment.engine.oldestLogLSN ?? point.lsn + 1,
            commitHint: stored?.committed ?? 0, byteCount: slots.map(\.retainedByteCount).max() ?? 0,
            leaderDurable: environment.engine.shownLSN)
        state.slots = slots
        state.configuration = members
        state.topology = TopologyFile.load(directory: environment.directory, fileSystem: environment.fileSystem)
        let commitPoint = try CommitPointFile.load(directory: environment.directory, fileSystem: environment.fileSystem)
        try checkOwner(setup, &state, stored, hasCopiedFile: commitPoint?.isCopy ?? false)
        if let members = state.configuration, Set(members.members) != Set(setup.configuration.members) {
            environment.logger.notice(
                "membership was changed at run time: the members setting is ignored", metadata: ["members": "\(members.text)"])
        }
        // The log may have been replaced since the file was written.
        if let point = commitPoint?.position, point.lsn <= state.end, history.position(at: point.lsn) == point {
            state.commitHint = max(state.commitHint, point.lsn)
        }
        // The cluster ID of a founder that never led is tentative: `follow` overrules it.
        if vote.standing == .founder, point.lsn == 0, setup.follow != nil { state.clusterID = .none }
        if state.clusterID == .none, setup.follow == nil {
            state.clusterID = ClusterID(high: .random(in: 1 ... .max), low: .random(in: 0 ... .max))
            var founded = stored ?? HardState()
            founded.clusterID = state.clusterID
            state.vote.standing = .founder
            founded.vote.standing = .founder
            try CoordinationFile.store(founded, directory: environment.directory, fileSystem: environment.fileSystem)
        }
        return state
    }

    /// Carries out the `StartDecision`. The owner is written last: after a crash before that, the next
    /// start decides the same.
    private func checkOwner(_ setup: NodeSetup, _ state: inout DurableState, _ stored: HardState?, hasCopiedFile: Bool) throws {
        let (directory, fileSystem) = (environment.directory, environment.fileSystem)
        let owner = try OwnerFile.load(directory: directory, fileSystem: fileSystem)
        let isCopy = hasCopiedFile || owner?.isCopy == true
        let decision = StartDecision(setup, state, owner: owner?.record, isCopy: isCopy)
        state.lackedOwner = owner == nil
        guard decision.abandonedMembers.isEmpty else {
            throw ClusterDirectory(directory, fileSystem: fileSystem).refusal(abandoning: decision.abandonedMembers)
        }
        if let cause = decision.suspension, var suspended = stored {
            environment.logger.warning("\(cause.text)")
            (state.vote.standing, suspended.vote.standing) = (.suspended, .suspended)
            try environment.engine.usingReserve {
                try CoordinationFile.store(suspended, directory: directory, fileSystem: fileSystem)
            }
        }
        if let members = decision.readdressed {
            environment.logger.notice("the members setting has new addresses", metadata: ["members": "\(members.text)"])
            state.configuration = members
            let notice = MembersNotice(clusterID: state.clusterID, sender: setup.id, configuration: members)
            try environment.engine.usingReserve { try MembersFile.store(notice, directory: directory, fileSystem: fileSystem) }
        }
        if configuration.isRestart, !isCopy, let record = owner?.record, record == DirectoryOwner(setup, file: record.file) {
            return
        }
        do throws(StorageError) {
            try environment.engine.usingReserve { () throws(StorageError) in
                try OwnerFile.store(setup, directory: directory, fileSystem: fileSystem)
            }
        } catch {
            // A full node has to start. An outdated owner only suspends it once more.
            guard error.isOutOfSpace else { throw error }
            environment.logger.warning("the directory's owner cannot be written", metadata: ["error": "\(error)"])
        }
    }

    /// Returns the slots of the last run, with the WAL bytes that each retains now.
    private func storedSlots() -> [KeptSlot] {
        do {
            return try SlotFile.load(directory: environment.directory, fileSystem: environment.fileSystem).map { slot in
                var slot = slot
                slot.retainedByteCount = slot.isLost ? 0 : environment.engine.logByteCount(from: slot.restartLSN)
                return slot
            }
        } catch {
            environment.logger.error("replication slots lost", metadata: ["error": "\(error)"])
            return []
        }
    }
}
