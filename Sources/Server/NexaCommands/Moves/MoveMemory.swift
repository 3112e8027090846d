import NexaDocumentModel
import NexaDocuments
import NexaSystem
import Synchronization

/// What a leader keeps between the steps of its moves, so that no step has to go through the whole
/// schema. Any of it may be lost: the source lists its schema again, and the target has its mover
/// begin again.
final class MoveMemory: Sendable {
    private struct Entry {
        var listing: SchemaListing?
        var arrival: MoveArrival?
        /// In `MonotonicClock`.
        var usedAt: UInt64 = 0
    }

    /// Longer than a mover waits for anything.
    private static let idleNanosecondsMax: UInt64 = 120_000_000_000

    private let entries = Mutex<[String: Entry]>([:])

    func listing(of database: String, in view: CatalogView) throws(DocumentError) -> SchemaListing {
        let known: SchemaListing? = use(database) { $0.listing }
        if let known, known.view === view { return known }
        let listing: SchemaListing = try SchemaListing(of: database, in: view, renewing: known)
        use(database) { $0.listing = listing }
        return listing
    }

    /// That of `ticket`, which is new if the node has none. The caller holds `MoveKeeper.withLock`.
    func arrival(of database: String, ticket: UInt64) -> MoveArrival {
        use(database) { entry in
            if let known = entry.arrival, known.ticket == ticket { return known }
            let arrival = MoveArrival(ticket: ticket)
            entry.arrival = arrival
            return arrival
        }
    }

    func forget(_ database: String) { _ = entries.withLock { $0.removeValue(forKey: database) } }

    /// Frees what belongs to a move that has ended, or whose mover is gone.
    func expire(in view: CatalogView) {
        let now: UInt64 = MonotonicClock.nanoseconds()
        let ended: [String] = entries.withLock { all in
            all.filter { now > $1.usedAt + Self.idleNanosecondsMax || view.placement(of: $0)?.isUnderWay != true }.map(\.key)
        }
        for database in ended { forget(database) }
    }

    @discardableResult
    private func use<Value: Sendable>(_ database: String, _ body: (inout Entry) -> Value) -> Value {
        entries.withLock { all in
            all[database, default: Entry()].usedAt = MonotonicClock.nanoseconds()
            return body(&all[database, default: Entry()])
        }
    }
}

/// What the target of a move has received under one ticket. `@unchecked Sendable`: guarded by
/// `MoveKeeper.withLock`.
final class MoveArrival: @unchecked Sendable {
    /// A schema that the catalog has been made equal to.
    struct Schema {
        let header: MoveHeader
        /// In the order of the schema.
        let collections: [Collection]
        var builds: MoveIndexBuilds
    }

    let ticket: UInt64
    /// The first pages of the next schema.
    var pages: (header: MoveHeader, collections: [MoveCollection])?
    var schema: Schema?
    /// The first parts of a chunk that exceeds `max-frame`.
    var staged: [UInt8] = []

    init(ticket: UInt64) { self.ticket = ticket }

    func appliedSchema() throws(DocumentError) -> Schema {
        guard let schema else { throw MoveStep.outOfPhase("This node does not have the schema") }
        return schema
    }
}

extension Placement {
    /// Whether this cluster is the source or the target of a move that has not been decided.
    var isUnderWay: Bool { phase == .moving || phase == .fenced || isImport }
}
