import NexaDocumentModel
import NexaSystem
import NexaWire

/// What a cluster's log says about the ownership of a database that has taken part in a move. A
/// database without one is owned by the cluster that has it. `Cutover.swift` has the transitions of
/// a move, and `Succession.swift` those after the loss or restore of a cluster.
package struct Placement: Equatable, Sendable {
    package enum Phase: String, Sendable {
        case owner
        /// The source of a move: it takes writes, it holds them back, or it has given the database up.
        case moving, fenced, released
        /// The target of a move: it is being filled, or it has everything up to `fence`.
        case importing, ready
    }

    package var phase: Phase
    /// The id of the database at its first move. Tells it from those of the same name on other
    /// clusters. A placement outlives a drop, so a successor under the name inherits the lineage.
    package var lineage: String
    /// The addresses of the former owners, oldest first. Empty for a generation whose history is lost.
    package var formerOwners: [[String]] = []
    /// The generations before it had a database that has since lost the name. At most `generation`.
    /// A former owner learns it with the next change of an account, before that can open its WAL.
    package var firstGeneration: UInt64 = 0
    /// The fencing token of movers. It grows with each begin and abort, and moves with the database.
    package var ticket: UInt64 = 0
    /// The first ticket of the current move.
    package var move: UInt64 = 0
    /// When the current move began, in microseconds since 1970; 0 if that is unknown.
    package var beganAt: Int64 = 0
    /// The addresses of the other cluster of the last move.
    package var peer: [String] = []
    /// The source's LSN up to which a `ready` target has the database, or at which it was released.
    package var fence: LSN = 0
    /// What ADOPT_DATABASE has to present here. A target makes a new one whenever it becomes ready.
    package var secret: String = ""
    /// That of the target, from the release until the target is known to be the owner.
    package var peerSecret: String = ""
    /// Of a released database: where its change streams continue on `peer`. Nil if they do not.
    package var continuation: StreamPosition?
    /// Of a released database: the generation of which this cluster has kept a whole copy.
    package var keptGeneration: UInt64?
    /// Made at the first move, and known to every owner since.
    package var sharedSecret: String = ""
    /// The generations to whose owners changes of accounts are no longer forwarded.
    package var detached: [UInt64] = []
    /// Nil until the cluster version has migrated a placement without one.
    package var revisionBase: RevisionBase?
    package var history = PlacementHistory()
    /// The generations that this cluster has owned, each with the LSN after which its changes follow.
    package var owned: [UInt64: LSN] = [:]
    /// Of its catalog entry.
    package var lsn: LSN = 0

    package init(_ phase: Phase, lineage: String) { (self.phase, self.lineage) = (phase, lineage) }

    /// What a database without a placement implies.
    package static func first(lineage: String) -> Placement {
        var first = Placement(.owner, lineage: lineage)
        first.owned = [0: 0]
        return first
    }

    /// In constant time. An empty secret matches nothing.
    package static func isSameSecret(_ left: String, _ right: String) -> Bool {
        !left.isEmpty && left.utf8.count == right.utf8.count && zip(left.utf8, right.utf8).reduce(0) { $0 | ($1.0 ^ $1.1) } == 0
    }

    /// 128 bits from the system's secure generator.
    package static func randomText() -> String { (0..<2).map { _ in Hex.string(.random(in: .min ... .max)) }.joined() }

    /// Grows with each change of owner. Positions in the WAL have a meaning only within one generation.
    package var generation: UInt64 { UInt64(formerOwners.count) }
    package var takesWrites: Bool { phase == .owner || phase == .moving }
    package var servesReads: Bool { takesWrites || phase == .fenced }
    package var isImport: Bool { phase == .importing || phase == .ready }

    /// Whether this knows of a later owner or mover than `other`. A restore takes both back.
    package func isLater(than other: Placement) -> Bool { (generation, ticket) > (other.generation, other.ticket) }

    /// Whether no release of `generation` can be in the WAL yet.
    package func isCurrent(_ generation: UInt64) -> Bool { takesWrites && generation == self.generation }

    /// The first record here that a stream needs; nil if none. One that is still on another cluster
    /// needs those since the database has arrived.
    package func neededLSN(from position: StreamPosition) -> LSN? {
        if owned[position.generation] != nil { return position.neededLSN }
        let arrival: LSN? = owned.filter { $0.key > position.generation }.min { $0.key < $1.key }?.value
        return (arrival ?? (phase == .ready ? lsn : nil)).map { $0 + 1 }
    }

    /// Returns if this cluster's WAL has the changes of `generation`; else throws MOVED or TOKEN_LOST.
    package static func checkHistory(_ placement: Placement?, of database: String, generation: UInt64) throws(DocumentError) {
        guard let placement else {
            if generation == 0 { return }
            throw unknownGeneration
        }
        // Only a release reveals the token of the next generation.
        if placement.owned[generation] != nil || (placement.phase == .ready && generation == placement.generation + 1) { return }
        if generation < placement.generation {
            throw placement.formerOwners[Int(generation)].isEmpty
                ? lostHistory : placement.redirect(database, forGeneration: generation)
        }
        throw placement.servesReads ? unknownGeneration : placement.redirect(database)
    }

    /// Throws TOKEN_LOST if the changes of `generation` are those of an earlier database of the name.
    package func checkTenancy(of database: String, generation: UInt64) throws(DocumentError) {
        guard generation < firstGeneration else { return }
        throw DocumentError(
            .tokenLost,
            "The token precedes the drop or rename of an earlier database '\(database)', whose changes the rights for this "
                + "one do not cover: read the data again")
    }

    package static var lostHistory: DocumentError {
        DocumentError(.tokenLost, "The changes after the token were on a cluster that was lost or restored: read the data again")
    }

    private static var unknownGeneration: DocumentError {
        DocumentError(.tokenLost, "The token is from a cluster to which this one has not moved the database: read the data again")
    }

    /// Sends a client to `peer`.
    package func redirect(_ database: String, _ details: [MessagePackValue.Entry] = []) -> DocumentError {
        let position: [MessagePackValue.Entry] =
            continuation.map(\.log.record).map {
                [.init("epoch", .uint($0.epoch)), .init("lsn", .uint($0.lsn))]
            } ?? []
        return Self.moved(database, isImport ? "is still on" : "has moved to", peer, generation, position + details)
    }

    /// Sends a change stream of an earlier generation to the cluster whose WAL has its next events.
    private func redirect(_ database: String, forGeneration earlier: UInt64) -> DocumentError {
        Self.moved(database, "has the changes after this token on", formerOwners[Int(earlier)], earlier, [.init("history", true)])
    }

    package static func moved(
        _ database: String, _ verb: String, _ cluster: [String], _ generation: UInt64, _ details: [MessagePackValue.Entry]
    ) -> DocumentError {
        DocumentError(
            .moved, "Database '\(database)' \(verb) the cluster \(cluster.joined(separator: ","))",
            details: [
                .init("database", .string(database)), .init("cluster", .array(cluster.map { .string($0) })),
                .init("generation", .uint(generation)),
            ] + details)
    }
}

// MARK: - As it is stored and sent

extension Placement {
    package var value: MessagePackValue {
        func texts(_ all: [String]) -> MessagePackValue { .array(all.map { .string($0) }) }
        let map: MessagePackValue = [
            "phase": .string(phase.rawValue), "lineage": .string(lineage),
            "former_owners": .array(formerOwners.map { ["cluster": texts($0)] }), "ticket": .uint(ticket), "move": .uint(move),
            "peer": texts(peer), "secret": .string(secret), "peer_secret": .string(peerSecret), "fence": .uint(fence),
            "continuation": continuation?.token ?? .null,
            "owned": .array(owned.sorted { $0.key < $1.key }.map { ["generation": .uint($0.key), "lsn": .uint($0.value)] }),
            "kept": keptGeneration.map { .uint($0) } ?? .null, "shared_secret": .string(sharedSecret),
            "began_at": .int(beganAt), "detached": detached.moveValue,
        ]
        let base: [MessagePackValue.Entry] = revisionBase.map { [.init("revision_base", .uint($0.value))] } ?? []
        let first: [MessagePackValue.Entry] = firstGeneration > 0 ? [.init("first_generation", .uint(firstGeneration))] : []
        return .map((map.mapValue ?? []) + base + first + history.entries)
    }

    package init(_ fields: MoveFields) throws(DocumentError) {
        self.init(try fields.read("phase") { $0.stringValue.flatMap(Phase.init) }, lineage: try fields.text("lineage"))
        for owner in try fields.array("former_owners") { formerOwners.append(try MoveFields(owner).texts("cluster")) }
        (ticket, move, fence) = (try fields.number("ticket"), try fields.number("move"), try fields.number("fence"))
        (peer, secret, peerSecret) = (try fields.texts("peer"), try fields.text("secret"), try fields.text("peer_secret"))
        if fields.has("continuation") { continuation = try fields.token("continuation") }
        for each in try fields.array("owned").map(MoveFields.init) {
            owned[try each.number("generation")] = try each.number("lsn")
        }
        if fields.has("first_generation") { firstGeneration = min(try fields.number("first_generation"), generation) }
        if fields.has("detached") { detached = try fields.value("detached") }
        if fields.has("began_at") { beganAt = try fields.read("began_at", \.intValue) }
        if fields.has("shared_secret") { sharedSecret = try fields.text("shared_secret") }
        if fields.has("revision_base") {
            revisionBase = try fields.read("revision_base") {
                $0.intValue.flatMap(UInt64.init(exactly:)).flatMap { RevisionBase($0) }
            }
        }
        history = try PlacementHistory(fields)
        if fields.has("kept") {
            keptGeneration = try fields.number("kept")
        } else if fields.map["kept"] == nil, phase == .released, continuation != nil {
            // Without the field, a release has kept the copy if the catalog still has the database.
            keptGeneration = owned.keys.max()
        }
    }

    package init?(stored value: UnsafeRawBufferPointer, at lsn: LSN) {
        guard let map = try? MessagePackValue(decoding: value), let decoded = try? Placement(MoveFields(map)) else { return nil }
        self = decoded
        self.lsn = lsn
    }
}
