/// The list of all that a database owns, and what each operation on the database does with it.
///
/// Every switch over `OwnedKind` and `DatabaseOperation` is exhaustive, so a new kind does not
/// compile until it has an answer for each operation. `DatabaseChange` and `CatalogImage` carry the
/// list out, and the manual's table of it is checked against it.
package enum OwnedKind: String, CaseIterable, Sendable {
    case collections, indexes, channels, limits, grants, consumers, streams
    /// A move leaves them, and takes a copy of each `Receipt` along.
    case idempotencyRecords = "idempotency records"
    case leases = "snapshot leases"
    case placement
    case moveProgress = "move progress"
    case meters

    package func fate(in operation: DatabaseOperation) -> Fate {
        let row: Row = self.row
        return switch operation {
        case .drop: row.drop
        case .rename: row.rename
        case .swap: row.swap
        case .move: row.move
        case .backup: row.backup
        case .restore: row.restore
        }
    }

    /// The kinds that go where the documents go, each after those that it depends on.
    package static func following(in operation: DatabaseOperation) -> [OwnedKind] {
        allCases.filter { $0.fate(in: operation) == .follows }
    }

    private typealias Row = (drop: Fate, rename: Fate, swap: Fate, move: Fate, backup: Fate, restore: Fate)

    private var row: Row {
        switch self {
        case .collections: (drop: .ends, rename: .follows, swap: .follows, move: .follows, backup: .follows, restore: .follows)
        case .indexes: (drop: .ends, rename: .follows, swap: .follows, move: .follows, backup: .follows, restore: .follows)
        case .channels: (drop: .ends, rename: .follows, swap: .follows, move: .follows, backup: .follows, restore: .follows)
        case .limits: (drop: .ends, rename: .follows, swap: .stays, move: .follows, backup: .follows, restore: .follows)
        case .grants: (drop: .ends, rename: .onRequest, swap: .stays, move: .follows, backup: .stays, restore: .stays)
        case .consumers: (drop: .ends, rename: .ends, swap: .stays, move: .follows, backup: .stays, restore: .stays)
        case .streams: (drop: .ends, rename: .ends, swap: .stays, move: .follows, backup: .stays, restore: .stays)
        case .idempotencyRecords: (drop: .ends, rename: .ends, swap: .stays, move: .stays, backup: .stays, restore: .stays)
        case .leases: (drop: .ends, rename: .ends, swap: .stays, move: .stays, backup: .stays, restore: .stays)
        case .placement: (drop: .stays, rename: .stays, swap: .stays, move: .follows, backup: .stays, restore: .stays)
        case .moveProgress: (drop: .ends, rename: .stays, swap: .stays, move: .ends, backup: .stays, restore: .stays)
        case .meters: (drop: .ends, rename: .follows, swap: .stays, move: .stays, backup: .stays, restore: .stays)
        }
    }
}

/// What can happen to a database as a whole.
package enum DatabaseOperation: String, CaseIterable, Sendable {
    /// Also of the copy that a move leaves behind.
    case drop
    case rename, swap, move
    /// The database alone is taken from a backup into a new data directory.
    case backup
    /// The database is taken from a backup into a new database of a running cluster.
    case restore
}

/// What an operation does with one kind of thing.
package enum Fate: String, Sendable {
    case ends
    /// It goes where the documents go: to the other name, cluster or data directory.
    case follows
    /// It remains where it was, and the documents go without it.
    case stays
    /// It follows if the request asks for that, and otherwise stays.
    case onRequest = "on request"
}
