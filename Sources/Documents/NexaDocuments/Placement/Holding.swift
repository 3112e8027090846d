import NexaDocumentModel
import NexaSystem
import NexaWire

/// What one cluster reports to have under a database's name, as a majority of it has committed. It
/// is the evidence for every deletion of a copy, and the input of `Recovery`.
package struct Holding: Equatable, Sendable {
    /// The name's entry in the cluster's directory.
    package struct Listing: Equatable, Sendable {
        /// Empty if that cluster has left the directory.
        package var cluster: [String]
        package var generation: UInt64
        /// Whether it names the cluster that reports it.
        package var isHere: Bool

        package init(cluster: [String], generation: UInt64, isHere: Bool) {
            (self.cluster, self.generation, self.isHere) = (cluster, generation, isHere)
        }
    }

    package var placement: Placement?
    /// The id of the database in the catalog, be that a copy or a part of one.
    package var id: String?
    /// Of an import that equals its source as of some position: that position.
    package var imported: StreamPosition?
    package var revisionBase: RevisionBase = .zero
    package var listing: Listing?

    /// The cluster's addresses. Whoever has asked it fills them in.
    package var cluster: [String] = []
    /// Whether `imported` is beyond the WAL of the source, which has then been restored. Likewise; nil
    /// if no source could be asked.
    package var isAhead: Bool?

    package init(placement: Placement?, id: String?) { (self.placement, self.id) = (placement, id) }

    /// The placement, or the one that a database implies. Nil if the name is free.
    package var state: Placement? { placement ?? id.map(Placement.first) }
    package var isOwner: Bool { state?.servesReads ?? false }

    /// Whether the data is a state that the database has had.
    package var hasWholeCopy: Bool {
        guard id != nil, let state else { return false }
        return switch state.phase {
        case .owner, .moving, .fenced, .ready: true
        case .importing: imported != nil
        case .released: state.keptGeneration != nil
        }
    }

    /// Whether the directory keeps this owner from serving.
    package var isContested: Bool {
        guard let listing, let generation = state?.generation else { return false }
        return listing.generation > generation || (listing.generation == generation && !listing.isHere)
    }

    /// Whether this is a whole import, and `other` is its source and still has all that was imported.
    package func isImport(containedIn other: Holding) -> Bool {
        guard isAhead == false, other.hasWholeCopy, let generation = placement?.generation, let source = other.state,
            source.owned[generation] != nil
        else { return false }
        return generation == source.generation || !source.formerOwners[Int(generation)].isEmpty
    }

    package func isAt(_ addresses: [String]) -> Bool { cluster.contains(where: addresses.contains) }
}

// MARK: - Deletions

extension Holding {
    /// Throws unless this cluster may delete its import or kept copy, and end its redirect.
    /// - Parameters:
    ///   - owner: the cluster that was found to own the database.
    ///   - isForced: the operator gives up what only this copy has. That never covers a whole copy
    ///     of a database without an owner, which `Recovery` reinstates instead.
    package func checkDrop(given owner: Holding?, isForced: Bool) throws(DocumentError) {
        guard let own = placement, !own.servesReads else { throw Placement.conflict("This cluster owns the database", "owner") }
        guard let owner, let other = owner.state, other.servesReads, other.lineage == own.lineage else {
            if isForced, !hasWholeCopy { return }
            let remedy: String = hasWholeCopy ? "this may be the last copy: run --recover" : "run --recover, or pass --force"
            throw Placement.conflict("No cluster is known to own the database; \(remedy)", "no_owner")
        }
        guard own.isImport ? own.isAborted(by: other) : other.generation >= own.generation else {
            throw Placement.conflict("The owner knows less than this cluster, so it was restored: run --recover", "restored")
        }
        guard !isForced, !own.isImport, hasWholeCopy else { return }
        guard owner.id == id else {
            throw Placement.conflict(
                "The owner has dropped or renamed the database, so this may be its last copy: pass --force to delete it",
                "dropped")
        }
        guard own.isCopyContained(in: other) else {
            throw Placement.conflict("The copy has writes that the owner may lack: pass --force to delete them", "diverged")
        }
    }

    /// Throws if a move from this owner would overwrite data that only `target` has, or if one of
    /// the two was restored.
    package func checkMove(to target: Holding) throws(DocumentError) {
        guard let own = state, own.servesReads, let other = target.state, other.lineage == own.lineage else { return }
        guard !other.servesReads, !other.isLater(than: own), target.imported == nil || target.isAhead == false else {
            throw Placement.conflict(
                "The target knows more of the database than the source: run --recover with the same addresses", "restored"
            )
        }
        guard other.phase == .released, target.hasWholeCopy, target.id != id || !other.isCopyContained(in: own) else { return }
        throw Placement.conflict(
            "The target has kept a copy with writes that the source may lack: delete it there with --drop-copy --force",
            "diverged")
    }
}

// MARK: - As it is sent

extension Holding: MoveRecord {
    package var value: MessagePackValue {
        let listed: MessagePackValue? = listing.map {
            ["cluster": .array($0.cluster.map { .string($0) }), "generation": .uint($0.generation), "here": .bool($0.isHere)]
        }
        return [
            "placement": placement?.value ?? .null, "id": id.map { .string($0) } ?? .null, "imported": imported?.token ?? .null,
            "revision_base": .uint(revisionBase.value), "listing": listed ?? .null,
        ]
    }

    package init(_ fields: MoveFields) throws(DocumentError) {
        self.init(placement: nil, id: nil)
        if fields.has("placement") { placement = try Placement(try fields.fields("placement")) }
        if fields.has("id") { id = try fields.text("id") }
        if fields.has("imported") { imported = try fields.token("imported") }
        revisionBase = try fields.read("revision_base") {
            $0.intValue.flatMap(UInt64.init(exactly:)).flatMap(RevisionBase.init(_:))
        }
        guard fields.has("listing") else { return }
        let listed: MoveFields = try fields.fields("listing")
        listing = Listing(
            cluster: try listed.texts("cluster"), generation: try listed.number("generation"), isHere: listed.flag("here"))
    }
}
