import NexaStorage
import NexaSystem

/// The part of the WAL in which a name denotes the database that it denotes now or, if there is
/// none, the next one. Records name databases, while the rights of a restricted user belong to one
/// database. Such a user's stream therefore keeps within the tenancy at which it was authorized.
package struct DatabaseTenancy: Sendable {
    /// What lies between a position and the tenancy.
    package enum Past: Equatable, Sendable {
        case clear
        /// Another database had the name, up to this record.
        case predecessor(endedAt: LSN)
        /// The WAL on disk has to be searched.
        case unknown
    }

    package let database: String
    /// Nil: the name has no database here.
    private let id: DatabaseID?
    /// The database lives on in another cluster, and only its copy was dropped here.
    private let isElsewhere: Bool
    /// No record from this one on is a predecessor's.
    private let clearLSN: LSN
    /// The catalog that it was made from. An end after this is the tenancy's own.
    private let seenLSN: LSN
    private let spaces: KeySpaces

    package init(of database: String, _ spaces: KeySpaces) {
        let view: CatalogView = spaces.catalog.view
        let entry: DatabaseEntry? = view.database(database)
        (self.database, self.spaces, id) = (database, spaces, entry?.id)
        isElsewhere = entry == nil && view.placement(of: database)?.servesReads == false
        seenLSN = max(view.lsn, spaces.catalog.openedLSN)
        clearLSN = entry?.namedAt ?? seenLSN + 1
    }

    /// The record that has dropped or renamed the database. Read it after the position up to which
    /// changes are to be sent: a successor's change is committed only after this is set.
    package var endLSN: LSN? { ends.first { $0.lsn > seenLSN }?.lsn }

    /// For a stream whose next record is `lsn`. Never touches the disk.
    package func past(from lsn: LSN) -> Past {
        guard lsn <= clearLSN, clearLSN > 0 else { return .clear }
        let isKnown: Bool = lsn == clearLSN || spaces.knowsEnds(from: lsn)
        let past: Past = Self.past(from: lsn, ends: ends.filter { $0.lsn <= seenLSN }, id: id, isElsewhere: isElsewhere)
        return past == .clear && !isKnown ? .unknown : past
    }

    /// As `past`, but searches the WAL instead of answering `unknown`.
    package func searchPast(from lsn: LSN) throws(StorageError) -> Past {
        if past(from: lsn) == .unknown { try spaces.searchEnds(from: lsn) }
        return past(from: lsn)
    }

    /// A database that returns to its name, by a rename or a move, is not its own predecessor.
    static func past(from lsn: LSN, ends: [DatabaseEnd], id: DatabaseID?, isElsewhere: Bool) -> Past {
        let own: DatabaseID? = isElsewhere ? ends.last?.id : id
        let last: DatabaseEnd? = ends.dropLast(isElsewhere ? 1 : 0).last { $0.id == nil || $0.id != own }
        return last.flatMap { $0.lsn >= lsn ? .predecessor(endedAt: $0.lsn) : nil } ?? .clear
    }

    private var ends: [DatabaseEnd] { spaces.catalog.formerNames.databases.ends(of: database) }
}
