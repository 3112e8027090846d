// The files that tie a data directory to a cluster, for programs that open it outside that cluster.

import Logging
import NexaReplication
import NexaSettings
import NexaStorage
import NexaSystem

package struct ClusterDirectory {
    private let directory: String
    private let fileSystem: any FileSystem

    package init(_ directory: String, fileSystem: any FileSystem) {
        self.directory = directory
        self.fileSystem = fileSystem
    }

    /// Throws if the cluster has other nodes. A standalone node would write records that they do not
    /// have, under positions that they use for others.
    ///
    /// Earlier releases allowed that, and such a node keeps starting until this version has run on its
    /// directory as a member. It could return to the cluster only as a newcomer.
    package func checkStandaloneStart(_ logger: Logger) throws {
        guard var state = try CoordinationFile.load(directory: directory, fileSystem: fileSystem), state.vote.epoch > 0 else {
            return
        }
        let owner = try OwnerFile.load(directory: directory, fileSystem: fileSystem)?.record
        let members = StartDecision.knownMembers(
            stored: try MembersFile.load(directory: directory, fileSystem: fileSystem), owner: owner,
            topology: TopologyFile.load(directory: directory, fileSystem: fileSystem))
        guard members.count > 1 else { return }
        guard owner == nil else { throw refusal(abandoning: members) }
        logger.warning("\(refusal(abandoning: members))")
        guard state.vote.standing != .newcomer else { return }
        let lock = try fileSystem.lockFile(StoreLayout(directory: directory).lockPath)
        defer { lock.release() }
        state.vote.standing = .newcomer
        try CoordinationFile.store(state, directory: directory, fileSystem: fileSystem)
    }

    func refusal(abandoning members: [Member]) -> StartError {
        StartError(
            "\(directory) belongs to a cluster of \(members.map(\.name).sorted().joined(separator: ", ")), but with these "
                + "settings the node accepts writes without them.\n"
                + "To rejoin the cluster, start it with its node-name, members and follow settings.\n"
                + "To make it an independent node, for staging or after the loss of the others, run: "
                + "nexadb cluster detach \(directory)")
    }

    /// Call before records are removed from the log: the member may have acknowledged them. The caller
    /// holds the store's lock.
    package func suspendMember() throws(StorageError) {
        guard var state = try CoordinationFile.load(directory: directory, fileSystem: fileSystem),
            !state.vote.standing.isProvisional
        else { return }
        state.vote.standing = .suspended
        try CoordinationFile.store(state, directory: directory, fileSystem: fileSystem)
    }

    /// Makes the directory that of an independent node, with all its records. Returns its new epoch,
    /// which tells its tokens from the cluster's as after a restore. `seconds` is the Unix time.
    ///
    /// The cluster id goes before the log changes, so an interrupted run leaves no member with records
    /// of its own. It can be repeated.
    package func detach(_ engine: Engine, seconds: Int64) throws(StorageError) -> Epoch {
        for name in [
            CoordinationFile.name, MembersFile.name, OwnerFile.name, TopologyFile.name, SlotFile.name, CommitPointFile.name,
            NodeIdentity.fileName,
        ] where try fileSystem.exists(Path.join(directory, name)) {
            try fileSystem.remove(Path.join(directory, name))
            try fileSystem.syncDirectory(directory)
        }
        let epoch = max(engine.epoch + 1, Epoch(clamping: seconds))
        try engine.beginEpoch(epoch)
        return epoch
    }
}
