import NexaDocuments
import NexaReplication
import NexaSystem

/// Compares the databases that a cluster owns with their entries. It keeps those entries and reads
/// only what has changed, so its cost does not depend on the other clusters' names.
struct HeldEntries {
    /// The outcome of `DirectoryRule` for all of them.
    struct Comparison {
        /// Of the catalog.
        var lsn: LSN = 0
        var unentered: [EtcdDirectory.Change] = []
        var yielded: [String: DirectoryEntry] = [:]
        var withheld: [String: DirectoryEntry] = [:]
        var conflicts: [String] = []

        var barred: [String: DirectoryEntry] { yielded.merging(withheld) { first, _ in first } }
    }

    private let state: DirectoryState
    private let host: any DirectoryHost
    private var listed: [String: StoredEntry] = [:]
    /// As of which `listed` is current.
    private var seen = DirectoryHead()
    /// Nil once something that it depends on has changed.
    private var last: (comparison: Comparison, cluster: String, predecessors: Set<String>)?

    init(_ state: DirectoryState, _ host: any DirectoryHost) { (self.state, self.host) = (state, host) }

    /// The next comparison reads all entries again.
    mutating func reset() { (listed, last) = ([:], nil) }

    mutating func compare(as id: String, _ head: DirectoryHead, predecessors: Set<String>)
        throws(SharedRecordFailure) -> Comparison
    {
        try catchUp(with: head, as: id)
        let view: CatalogView = host.catalog.view
        if let last, last.comparison.lsn == view.lsn, last.cluster == id, last.predecessors == predecessors {
            return last.comparison
        }
        let (held, inTransit) = (view.directoryEntries(cluster: id), view.entriesInTransit(cluster: id))
        // What was read for an earlier state of the catalog may be of before a claim or a move.
        listed = listed.filter { name, stored in (held[name] ?? inTransit[name]).map { $0 == stored.entry } ?? false }
        for names in EtcdDirectory.batches((Array(held.keys) + inTransit.keys).filter { listed[$0] == nil }) {
            guard state.isRunning else { throw SharedRecordFailure("the node stops") }
            for (name, stored) in zip(names, try state.read(names, host).entries) { listed[name] = stored }
        }
        var comparison = Comparison(lsn: view.lsn)
        for (name, entry) in held {
            let stored: StoredEntry = listed[name] ?? .absent
            switch DirectoryRule.decide(held: entry, listed: stored.entry, predecessors: predecessors) {
            case .serve: break
            case .enter: comparison.unentered.append((name, entry, stored))
            case .yield: comparison.yielded[name] = stored.entry
            case .withhold: comparison.withheld[name] = stored.entry
            case .conflict: comparison.conflicts.append(name)
            }
        }
        for (name, entry) in inTransit where listed[name]?.entry == nil { comparison.unentered.append((name, entry, .absent)) }
        last = comparison.unentered.isEmpty ? (comparison, id, predecessors) : nil
        return comparison
    }

    /// Returns false if another node has changed one of the entries meanwhile.
    mutating func enter(_ changes: [EtcdDirectory.Change]) throws(SharedRecordFailure) -> Bool {
        for batch in EtcdDirectory.batches(changes) {
            let written: [StoredEntry] = state.isRunning ? try state.swap(batch, host) : []
            guard !written.isEmpty else { return false }
            for (change, stored) in zip(batch, written) { listed[change.database] = stored }
        }
        return true
    }

    private mutating func catchUp(with head: DirectoryHead, as id: String) throws(SharedRecordFailure) {
        if head.identityVersion != seen.identityVersion || head.position < seen.position || head.awaited[id] != seen.awaited[id] {
            reset()
        } else if head.handoverVersion != seen.handoverVersion {
            last = nil
            var changed: [String] = []
            if !listed.isEmpty { try state.store.readAll(changedAfter: seen.revision) { name, _ in changed.append(name) } }
            for name in changed { listed[name] = nil }
        }
        seen = head
    }
}
