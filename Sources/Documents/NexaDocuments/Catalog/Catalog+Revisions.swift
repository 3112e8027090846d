// The `RevisionBase` of each database.
//
// A move carries it in the placement, which belongs to the name and outlives a drop. A rename carries
// it in the database's entry. The larger of the two is in force, for all collections alike. The base
// of a collection never falls: one that is swapped or renamed in raises that of its new database.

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

    private func renamedBase(of database: String) -> RevisionBase { entries[database]?.revisionBase ?? .zero }

    /// The base for the record `lsn`, if no database has lost the name since.
    fileprivate func revisionBase(of database: String, at lsn: LSN) -> RevisionBase {
        let placed: RevisionBase? = placements[database].flatMap { $0.history.revisions.base(at: lsn) ?? $0.revisionBase }
        return max(placed ?? .zero, entries[database]?.revisions.base(at: lsn) ?? renamedBase(of: database))
    }
}

extension CatalogView {
    package func revisionBase(of database: String) -> RevisionBase { table.revisionBases[database] ?? .zero }

    /// The base from which the target of a move continues. The migration may not have run yet.
    package func revisionBaseForMove(of database: String) -> RevisionBase {
        max(revisionBase(of: database), placement(of: database)?.migratedBase ?? .zero)
    }

    /// All bases of a database that is about to lose its name. Empty if it has had none.
    func finalRevisions(of database: String) -> RevisionHistory {
        var all: RevisionHistory = placement(of: database)?.history.revisions ?? RevisionHistory()
        all.bases.merge(table.entries[database]?.revisions.bases ?? [:]) { first, _ in first }
        if all.bases.isEmpty, revisionBase(of: database) == .zero { return all }
        let lasts: [LSN] = Array(all.bases.keys) + [MoveFields.numberMax]
        for lsn in lasts { all.bases[lsn] = table.revisionBase(of: database, at: lsn) }
        return all
    }
}

extension Catalog {
    /// The base that was in force for the record `lsn`, whose event or repeated response may be sent
    /// after the database has left. Costs one load on a node that has met no base.
    @inline(__always)
    package func revisionBase(of database: @autoclosure () -> String, at lsn: LSN) -> RevisionBase {
        hasRevisionBases.load(ordering: .acquiring) ? lookUpRevisionBase(of: database(), at: lsn) : .zero
    }

    private func lookUpRevisionBase(of database: String, at lsn: LSN) -> RevisionBase {
        let table: CollectionTable = view.table
        if lsn < table.entries[database]?.namedAt ?? .max,
            let end = formerNames.databases.ends(of: database).first(where: { $0.lsn > lsn })
        {
            return end.revisions.base(at: lsn) ?? .zero
        }
        return table.revisionBase(of: database, at: lsn)
    }

    /// Adds to a record in which `target` gets collections of `source`, whose revisions must not fall.
    /// Under all latches, so that no document is written between `newestLSN` and the record.
    /// - Parameter added: the entry of `target`, if the record creates it.
    func raiseRevisionBase(of target: String, added: DatabaseEntry? = nil, toThatOf source: String, in batch: WriteBatch) {
        let before: CatalogView = view
        let base: RevisionBase = before.revisionBase(of: source)
        guard base > before.revisionBase(of: target), before.collectionCount(of: source) > 0,
            var entry = added ?? before.database(target)
        else { return }
        if added == nil { entry.revisions.bases[engine.newestLSN] = entry.revisionBase }
        entry.revisionBase = base
        put(entry, of: target, to: batch)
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
