import NexaDocumentModel
import NexaSystem
import NexaWire

/// The catalog entry of a database.
///
///     {created_at, id?, named_at?, limits?, revision_base?, earlier_bases?}
///
/// Without `id`, the id is the lineage of the name's placement, or else derived from `created_at`.
/// Without `named_at`, that is the LSN of the entry: the record that gives a database its name
/// cannot contain its own LSN.
package struct DatabaseEntry: Equatable, Sendable {
    package private(set) var id: DatabaseID
    /// The LSN since which the name has denoted this database on this cluster. Every record of an
    /// earlier database of the name precedes it. It is 0 for `default`, and in an entry that is not
    /// committed yet. Where a release without ids has rewritten the entry, it may be too late, but
    /// never too early.
    package internal(set) var namedAt: LSN = 0
    package var limits = TenantLimits()
    /// What a rename, a swap or a restore has carried over from a placement.
    package var revisionBase: RevisionBase = .zero
    /// What `revisionBase` was earlier under this name.
    var revisions = RevisionHistory()
    /// In microseconds since 1970.
    let createdAt: Int64
    private var storesID: Bool

    static var ofDefault: DatabaseEntry { DatabaseEntry(id: .ofDefault, createdAt: 0) }

    /// Nil derives the id.
    init(id: DatabaseID?, createdAt: Int64) {
        (self.id, self.createdAt, storesID) = (id ?? DatabaseID(derivedFrom: createdAt), createdAt, id != nil)
    }

    init?(of name: String, stored value: UnsafeRawBufferPointer, at lsn: LSN) {
        guard let map = try? MessagePackValue(decoding: value), let createdAt = map["created_at"]?.intValue else { return nil }
        let id: DatabaseID? = map["id"]?.stringValue.flatMap(DatabaseID.init(text:))
        guard id != nil || map["id"] == nil, let namedAt = Self.number(map["named_at"], or: lsn),
            let base = Self.number(map["revision_base"], or: 0).flatMap({ RevisionBase($0) }),
            let revisions = try? RevisionHistory(MoveFields(map))
        else { return nil }
        let isDefault: Bool = name == CatalogView.defaultDatabase
        self.init(id: isDefault ? .ofDefault : id, createdAt: createdAt)
        (self.namedAt, limits, revisionBase) = (isDefault ? 0 : namedAt, TenantLimits(in: map), base)
        self.revisions = revisions
    }

    private static func number(_ value: MessagePackValue?, or absent: UInt64) -> UInt64? {
        guard let value else { return absent }
        return value.intValue.flatMap { UInt64(exactly: $0) }
    }

    var storedValue: [UInt8] {
        var fields: [MessagePackValue.Entry] = [.init("created_at", .int(createdAt))]
        if storesID { fields.append(.init("id", .string(id.text))) }
        if namedAt > 0 { fields.append(.init("named_at", .uint(namedAt))) }
        if revisionBase != .zero { fields.append(.init("revision_base", .uint(revisionBase.value))) }
        return MessagePackValue.map(fields + revisions.entries + limits.entries).encoded()
    }

    /// Both clusters of a move know the lineage, so their copies have one id even if neither stores it.
    mutating func resolveID(with placement: Placement?) {
        guard !storesID, let lineage = placement.flatMap({ DatabaseID(text: $0.lineage) }) else { return }
        id = lineage
    }

    /// The entry where the placement of its name does not accompany it: it stores what that has told.
    func detached(revisionBase: RevisionBase) -> DatabaseEntry {
        var entry: DatabaseEntry = self
        (entry.storesID, entry.revisionBase, entry.revisions) = (true, revisionBase, RevisionHistory())
        return entry
    }

    /// As it reads after the record at `lsn` has stored it.
    func committed(at lsn: LSN) -> DatabaseEntry {
        var entry: DatabaseEntry = self
        if namedAt == 0, id != .ofDefault { entry.namedAt = lsn }
        return entry
    }
}
