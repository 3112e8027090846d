// Asks the directory about the databases that this cluster's log says it owns. The log may be behind
// (docs/internals/directory.md).

import NexaCluster
import NexaDirectory
import NexaDocumentModel
import NexaDocuments
import NexaWire

extension Executor {
    /// The timeouts of a read and a write in etcd.
    private static let entryNanosecondsMax: UInt64 = 2_000_000_000

    /// Returns unless the directory forbids serving the database, or has not been asked yet.
    func checkOwner(of database: String, _ placement: Placement?, _ call: inout Call) throws(DocumentError) {
        guard let directory = membership.directory else { return try checkOwnerWithoutSetting(of: database, call.type) }
        if !directory.servesAll { try checkGate(of: database, directory, &call) }
        // Until the directory has the new owner, a former one that is restored would serve as well.
        guard let placement, placement.generation > 0, placement.takesWrites, messages.isWrite(call.type), replicationState.leads,
            !directory.hasEntered(placement.lsn), let wait = try park(&call, forAtMost: Self.entryNanosecondsMax)
        else { return }
        throw wait
    }

    /// Reads are served, so that a restored backup can be examined without a directory.
    private func checkOwnerWithoutSetting(of database: String, _ type: MessageType) throws(DocumentError) {
        guard messages.isWrite(type), let joined = catalog.view.directoryMembership, let own = membership.directoryID,
            joined.isBehind(own), catalog.view.directoryEntry(of: database, cluster: own) != nil
        else { return }
        throw lackOfSetting("Database '\(database)' may be an outdated copy")
    }

    @inline(never)
    private func checkGate(of database: String, _ directory: DirectoryAgent, _ call: inout Call) throws(DocumentError) {
        // A follower without the cluster's data has its own refusals.
        guard replicationState.leads || !replicationState.refusesReads, case let own = membership.directoryID ?? "",
            let held = catalog.view.directoryEntry(of: database, cluster: own)
        else { return }
        let reason: String
        switch directory.verdict(for: database, held: held) {
        case .serve: return
        case .refused(let cause): reason = cause
        case .wait(let cause):
            if let wait = try park(&call, forAtMost: Self.lookupNanosecondsMax) { throw wait }
            reason = cause
        case .barred(let entry):
            // A silent cluster may be this one's predecessor, at this very address.
            if entry.cluster != own, let owner = directory.cachedCluster(entry.cluster), owner.freeByteCount != nil {
                throw Placement.moved(database, "is on", owner.addresses, entry.generation, Self.gateway(of: owner))
            }
            reason =
                "this cluster has generation \(held.generation), and the directory names generation \(entry.generation) on the "
                + "cluster \(entry.cluster). If that copy is lost, run nexadb move \(database) --recover"
        }
        throw Self.directoryRefusal("Database '\(database)' is not served here: \(reason)")
    }
}
