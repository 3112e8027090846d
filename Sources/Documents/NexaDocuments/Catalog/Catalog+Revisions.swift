// The `RevisionBase` of each database.
//
// A move carries it in the placement, which belongs to the name and outlives a drop. A rename carries
// it in the database's entry. The larger of the two is in force, for all collections alike, so one that
// is created, swapped in or renamed in has its new database's revisions.

import NexaDocumentModel
import NexaStorage
import NexaSystem
import Synchronization

extension CollectionTable {
    /// To be called after a change of the database's entry or placement. Visits its collections only
    /// if the base has changed.
    mutating func rebase(_ database: String) {
        let base: RevisionBase = max(renamedBase(of: database), placements[database]?.revisionBase ?? .zero)
        guard base != revisionBases[database] ?? .zero else { return }
        revisionBases[database] = base == .zero ? nil : base
        for collection in databases[database]?.values ?? [] { collection.setRevisionBase(base) }
    }

    fileprivate func renamedBase(of database: String) -> RevisionBase { entries[database]?.revisionBase ?? .zero }
}

extension CatalogView {
    package func revisionBase(of database: String) -> RevisionBase { table.revisionBases[database] ?? .zero }

    /// The base from which the target of a move continues. The migration may not have run yet.
    package func revisionBaseForMove(of database: String) -> RevisionBase {
        max(revisionBase(of: database), placement(of: database)?.migratedBase ?? .zero)
    }
}

extension Catalog {
    /// The base that was in force for the record `lsn`, whose event or repeated response may be sent
    /// after the database has left. Costs one load on a cluster without bases.
    @inline(__always)
    package func revisionBase(of database: @autoclosure () -> String, at lsn: LSN) -> RevisionBase {
        hasRevisionBases.load(ordering: .acquiring) ? lookUpRevisionBase(of: database(), at: lsn) : .zero
    }

    private func lookUpRevisionBase(of database: String, at lsn: LSN) -> RevisionBase {
        let table: CollectionTable = view.table
        let earlier: RevisionBase? = table.placements[database]?.history.base(at: lsn)
        return earlier.map { max($0, table.renamedBase(of: database)) } ?? table.revisionBases[database] ?? .zero
    }

    /// A placement that is about to replace `old`, with its history and a base. Under `changes`.
    func completing(_ new: Placement?, replacing old: Placement?) -> Placement? {
        guard var next: Placement = new, new != old else { return new }
        if clusterVersion.stored >= .release20 { next.revisionBase = next.migratedBase }
        next.history = PlacementHistory(of: next, replacing: old, after: engine.newestLSN, at: clock.microseconds())
        return next
    }

    /// The migration to cluster version 2.0. Returns whether it is complete.
    ///
    /// The LSN of a fence or of a ready copy is that of its placement, so those are not rewritten.
    /// They serve no writes, and get their base with their next transition.
    func migrateRevisionBases(mayWrite: Bool) throws(DocumentError) -> Bool {
        func isDue(_ placement: Placement?) -> Bool {
            placement.map { $0.revisionBase == nil && ($0.takesWrites || $0.phase == .released) } ?? false
        }
        let table: CollectionTable = view.table
        let due: [String] = table.placements.keys.filter { isDue(table.placements[$0]) }
        guard mayWrite else { return due.isEmpty }
        for database in due {
            try changePlacement(of: database) { current, _ in
                var next: Placement? = current
                if isDue(current) { next?.revisionBase = current?.migratedBase }
                return next
            }
        }
        return true
    }
}

extension Placement {
    fileprivate var migratedBase: RevisionBase { revisionBase ?? (generation == 0 ? .zero : .beyondAnyLSN) }
}
