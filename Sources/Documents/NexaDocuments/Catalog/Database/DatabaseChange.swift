import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// The drop, rename or swap of a database while its record is built, under `Catalog.changes`.
///
/// Each `OwnedKind` adds to the record what its fate asks for. The view then takes the record as
/// a follower does, so a kind has nothing else to update.
struct DatabaseChange {
    enum Effect: Equatable {
        case end
        /// To this name. Unless the change is a swap, no database has it.
        case follow(to: String)
    }

    enum Request {
        case drop
        /// The database lives on in another cluster.
        case dropCopy
        case rename(to: String, withGrants: Bool)
        case swap(with: String)
    }

    let catalog: Catalog
    /// The view before the record, except for the grants that a new name has ended.
    private(set) var view: CatalogView
    let name: String
    let entry: DatabaseEntry
    let request: Request
    let batch: WriteBatch

    /// Throws NO_SUCH_DATABASE.
    init(_ request: Request, of name: String, in catalog: Catalog) throws(DocumentError) {
        let view: CatalogView = catalog.view
        guard let entry = view.database(name) else { throw Catalog.noSuchDatabase(name) }
        (self.catalog, self.view, self.name, self.entry) = (catalog, view, name, entry)
        (self.request, batch) = (request, WriteBatch(reserve: 4096))
    }

    var isOfCopy: Bool { if case .dropCopy = request { true } else { false } }

    /// Fills `batch`. To a reader of the WAL, the new name begins before anything has it, and the old
    /// one ends after all that it had.
    mutating func build() throws(DocumentError) {
        if case .rename(let target, _) = request {
            var renamed: DatabaseEntry = entry.detached(revisionBase: view.revisionBaseForMove(of: name))
            renamed.namedAt = 0
            if case .end? = effect(on: .limits) { renamed.limits = TenantLimits() }
            let redirected: [User] = view.users.withoutRedirectedGrants(in: target)
            catalog.putUsers(redirected, to: batch)
            view = view.replacing(users: view.users.putting(redirected), at: view.lsn)
            catalog.put(renamed, of: target, to: batch)
        }
        for kind in OwnedKind.allCases {
            if let effect = effect(on: kind) { try add(kind, effect) }
        }
        if case .swap = request { return }
        addEnd()
    }

    /// Nil if the kind stays as it is.
    private func effect(on kind: OwnedKind) -> Effect? {
        let (operation, target, isRequested): (DatabaseOperation, String?, Bool) =
            switch request {
            case .drop, .dropCopy: (.drop, nil, false)
            case .rename(let target, let withGrants): (.rename, target, withGrants)
            case .swap(let other): (.swap, other, false)
            }
        switch kind.fate(in: operation) {
        case .stays: return nil
        case .onRequest where !isRequested: return nil
        case .ends: return .end
        case .follows, .onRequest:
            guard let target else { invariantViolated("nothing follows a drop") }
            return .follow(to: target)
        }
    }

    private func add(_ kind: OwnedKind, _ effect: Effect) throws(DocumentError) {
        let collections: () -> [Collection] = { view.collections(of: name) ?? [] }
        switch (kind, effect) {
        case (.collections, .end):
            for collection in collections() { catalog.addDrop(of: collection, at: catalog.clock.microseconds(), to: batch) }
        case (.collections, .follow(let target)):
            if case .swap = request {
                try catalog.addSwap(of: name, with: target, view, to: batch)
            } else {
                try catalog.addRenames(from: name, to: target, view, to: batch)
            }
        case (.indexes, .end):
            for index in collections().flatMap(\.indexes) { Catalog.addDrop(of: index, to: batch) }
        case (.channels, .end): try ChannelScan(catalog.engine).addDrops(of: collections()[...], to: batch)
        // Their keys have the id of their collection, which it keeps.
        case (.indexes, .follow), (.channels, .follow): break
        // They are part of the database's entry.
        case (.limits, _): break
        case (.grants, _): try addGrants(effect)
        case (.consumers, .end):
            guard isOfCopy else { return try catalog.endConsumers(of: name, in: batch) }
            ConsumerTable.replace(in: name, by: [], after: catalog.engine.newestLSN, in: batch)
        // Only a copy that is being imported has any.
        case (.moveProgress, .end): if isOfCopy { MoveProgress.store(nil, of: name, in: batch) }
        // A retry compares the LSN of its record with `DatabaseEntry.namedAt`.
        case (.idempotencyRecords, .end): break
        // They are in the memory of every node, which asks `CatalogView.owner(of:madeIn:id:)`.
        case (.streams, _), (.leases, _), (.meters, _): break
        case (.consumers, .follow), (.moveProgress, .follow), (.idempotencyRecords, .follow), (.placement, _):
            invariantViolated("the list of what a database owns asks for a step that \(kind.rawValue) lacks")
        }
    }

    private func addEnd() {
        if !isOfCopy, var placement = view.placement(of: name), placement.firstGeneration < placement.generation {
            placement.firstGeneration = placement.generation
            catalog.put(CatalogRecord.key(.placement, name.utf8), placement.value.encoded(), to: batch)
        }
        // Below 2.0, a leader may create a successor that takes the same lineage for its id.
        let isUnique: Bool = view.placement(of: name) == nil || catalog.clusterVersion.stored >= .release20
        let id: String? = isUnique ? entry.id.text : nil
        DatabaseEnd.note(database: name, id: id, revisions: view.finalRevisions(of: name), at: catalog.clock.microseconds())
            .withUnsafeBytes { batch.note($0) }
        CatalogRecord.key(.database, name.utf8).withUnsafeBytes { batch.delete(key: $0) }
    }
}
