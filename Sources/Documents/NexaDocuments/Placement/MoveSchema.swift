// The schema of a database is all that the catalog has about it: a header, and its collections in the
// order of their names. A move compares the schemas of source and target instead of replaying catalog
// records. The collections travel in pages, so no frame has to hold all of them.

import NexaDocumentModel
import NexaSystem
import NexaWire

package struct MoveHeader: MoveRecord {
    let id: DatabaseID
    private(set) var limits = TenantLimits()
    package let accounts: MoveAccounts
    package let collectionCount: Int
    /// The indexes that the source is building.
    package let buildingCount: Int
    /// What a drop, rename or swap may have raised since the target has copied the placement.
    private(set) var firstGeneration: UInt64 = 0
    private(set) var revisionBase: RevisionBase = .zero

    init(of database: String, in view: CatalogView, buildingCount: Int) throws(DocumentError) {
        guard let entry = view.database(database) else { throw Catalog.noSuchDatabase(database) }
        (id, collectionCount, self.buildingCount) = (entry.id, view.collectionCount(of: database), buildingCount)
        accounts = MoveAccounts(of: database, in: view)
        for kind in OwnedKind.allCases where kind.fate(in: .move) == .follows {
            switch kind {
            case .limits: limits = entry.limits
            // In `accounts`, the pages and the chunks.
            case .grants, .collections, .indexes, .channels: break
            case .placement:
                firstGeneration = view.placement(of: database)?.firstGeneration ?? 0
                revisionBase = view.revisionBaseForMove(of: database)
            // With the cutover.
            case .consumers, .streams: break
            case .idempotencyRecords, .leases, .moveProgress, .meters: preconditionFailure("no step of a move carries \(kind)")
            }
        }
    }

    package init(_ fields: MoveFields) throws(DocumentError) {
        try fields.checkNames("id", "limits", "accounts", "collections", "building", "first_generation", "revision_base")
        _ = try fields.fields("limits")
        id = try fields.read("id") { $0.stringValue.flatMap(DatabaseID.init(text:)).flatMap { $0 == .ofDefault ? nil : $0 } }
        (limits, accounts) = (TenantLimits(in: fields.map), try fields.value("accounts"))
        (collectionCount, buildingCount) = (Int(try fields.number("collections")), Int(try fields.number("building")))
        if fields.has("first_generation") { firstGeneration = try fields.number("first_generation") }
        if fields.has("revision_base") {
            let base: UInt64 = try fields.number("revision_base")
            revisionBase = try fields.read("revision_base") { _ in RevisionBase(base) }
        }
    }

    package var value: MessagePackValue {
        [
            "id": .string(id.text), "limits": limits.value, "accounts": accounts.value,
            "collections": .int(Int64(collectionCount)), "building": .int(Int64(buildingCount)),
            "first_generation": .uint(firstGeneration), "revision_base": .uint(revisionBase.value),
        ]
    }

    /// The placement of the import that gets this schema.
    func raising(_ placement: Placement) -> Placement {
        var next: Placement = placement
        next.firstGeneration = max(placement.firstGeneration, min(firstGeneration, placement.generation))
        next.revisionBase = placement.revisionBase.map { max($0, revisionBase) }
        return next
    }
}

/// A collection is the same on both clusters if its name and its time of creation are. So one that is
/// renamed or replaced during a move is copied again.
package struct MoveCollection: MoveRecord {
    package let name: String
    let createdAt: Int64
    let dimensions: Int?
    /// A `CollectionSettings`. Only the target compiles the validator.
    let storedSettings: MessagePackValue
    /// The CREATE_INDEX of each index that is ready.
    package let indexes: [MessagePackValue]

    init(_ collection: Collection) {
        (name, createdAt, dimensions) = (collection.name, collection.createdAt, collection.vectorDimensions)
        storedSettings = .map(collection.settings.entries)
        indexes = collection.indexes.filter { $0.state == .ready }.map { .map($0.definitionFields) }
    }

    package init(_ fields: MoveFields) throws(DocumentError) {
        try fields.checkNames("name", "created_at", "dimensions", "settings", "indexes")
        (name, createdAt) = (try fields.text("name"), try fields.read("created_at", \.intValue))
        dimensions = fields.has("dimensions") ? Int(try fields.number("dimensions")) : nil
        (storedSettings, indexes) = (try fields.fields("settings").map, try fields.array("indexes"))
        try Catalog.check(name, isNameOf: "collection")
        try Catalog.check(dimensions: dimensions)
    }

    package var value: MessagePackValue {
        MessagePackValue(present: [
            .init("name", .string(name)), .init("created_at", .int(createdAt)),
            .init("dimensions", dimensions.map { .int(Int64($0)) } ?? .null), .init("settings", storedSettings),
            .init("indexes", .array(indexes)),
        ])
    }

    func settings() throws(DocumentError) -> CollectionSettings {
        CollectionSettings(
            validator: try Validator(stored: storedSettings), hasBeforeImages: MoveFields(storedSettings).flag("before_images"))
    }
}
