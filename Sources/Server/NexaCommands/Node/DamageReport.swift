// Describes damaged tables to an operator: the files, the collections that they affect, and what to do.

import NexaAccess
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaSettings
import NexaStorage
import NexaSystem
import NexaTable
import NexaWire
import Synchronization

package struct DamageReport: CustomStringConvertible {
    /// The most collections that a message names; STATUS has all.
    private static let nameCountMax = 10

    let tables: [TableDamage]
    /// `database.collection` of each collection whose documents or index entries may be unreadable.
    let collections: [String]
    /// The number of further ones, in databases that are hidden from the reader.
    private let hiddenCount: Int
    /// The catalog or the remembered `op_id`s may be unreadable.
    let affectsCatalog: Bool
    let isReplicated: Bool

    init(_ tables: [TableDamage], catalog: CatalogView, isReplicated: Bool, visibility: DatabaseVisibility = .all) {
        self.tables = tables
        self.isReplicated = isReplicated
        // Every key begins with the id of its collection or index, big-endian. A bound may be shorter than an id.
        func prefix(_ key: [UInt8]) -> UInt32 { (key + [0, 0, 0, 0]).prefix(4).reduce(0) { $0 << 8 | UInt32($1) } }
        let bounds = tables.map { (lower: prefix($0.smallestKey), upper: prefix($0.largestKey)) }
        func isAffected(_ id: UInt32) -> Bool { bounds.contains { $0.lower <= id && id <= $0.upper } }
        affectsCatalog = isAffected(0)
        let all = catalog.databaseNames.flatMap { catalog.collections(of: $0) ?? [] }
            .filter { $0.keySpaceIDs.contains(where: isAffected) }
        collections = all.filter { visibility.shows(CollectionName($0)) }.map { "\($0.database).\($0.name)" }
        hiddenCount = all.count - collections.count
    }

    var affected: String {
        var names = (affectsCatalog ? ["the catalog"] : []) + collections.prefix(Self.nameCountMax)
        if collections.count > Self.nameCountMax { names.append("\(collections.count - Self.nameCountMax) more collections") }
        if hiddenCount > 0 { names.append("\(hiddenCount) hidden collections") }
        return names.isEmpty ? "no existing collection" : names.joined(separator: ", ")
    }

    var remedy: String {
        if isReplicated {
            return "The node repairs itself from a healthy member; a leader first transfers leadership. If it stays the leader, "
                + "run `nexadb switchover`; if no member is healthy, restore a backup (`nexadb backup restore`)"
        }
        return "No other node has a copy. Restore a backup (`nexadb backup restore`), or copy what is readable to a new node "
            + "(`nexadb export`)" + (affectsCatalog ? " before this one stops: it may not start again" : "")
    }

    /// For `/health`.
    package var description: String {
        let first = tables[0].corruption
        let more = tables.count > 1 ? " (and \(tables.count - 1) more tables)" : ""
        return "\(first.file) is damaged at offset \(first.offset): \(first.reason)\(more). Affected: \(affected). \(remedy)"
    }

    /// For STATUS.
    var value: MessagePackValue {
        .map([
            .init("tables", .array(tables.map { .string($0.corruption.file) })),
            .init("collections", .array(collections.map { .string($0) })), .init("catalog", .bool(affectsCatalog)),
            .init("remedy", .string(remedy)),
        ])
    }

    /// The error of a node whose store does not open because of damage, with the way out for a member of a cluster.
    package static func explaining(_ error: any Error, _ configuration: ServerConfiguration) -> any Error {
        let directory = configuration.dataDirectory
        var isDamage = (error as? DocumentError)?.code == .corruption
        if case .corruption? = error as? StorageError { isDamage = true }
        guard isDamage, configuration.replicates else { return error }
        return StartError(
            """
            \((error as? DocumentError)?.message ?? "\(error)")
            The store does not open, so this node cannot repair itself. To copy the data from the cluster:
              1. Check that another member leads: nexadb cluster status HOST:PORT
              2. Set the damaged directory aside: mv \(directory) \(directory).damaged
              3. Start this node as before, with --follow HOST:PORT of the leader
            Keep \(directory).damaged until `nexadb cluster verify` agrees. If no member leads, it may hold the only copy of \
            the newest writes.
            """)
    }
}

extension NodeContext {
    /// Nil while no table is known to be damaged.
    var damageReport: DamageReport? { damageReport(for: .all) }

    func damageReport(for visibility: DatabaseVisibility) -> DamageReport? {
        let tables = engine.damagedTables
        guard !tables.isEmpty else { return nil }
        return DamageReport(tables, catalog: store.catalog.view, isReplicated: replication != nil, visibility: visibility)
    }

    /// The section `integrity` of STATUS.
    func integrityStatus(for visibility: DatabaseVisibility) -> MessagePackValue {
        .map([
            .init("damage", damageReport(for: visibility)?.value ?? .null),
            .init("scrub_passes", .uint(jobs.scrubber.passCount.load(ordering: .relaxed))),
            .init("resync_pending", .bool(replication?.counters.repairs.isRequested ?? false)),
            .init("repairs", .uint(replication?.counters.repairs.count ?? 0)),
        ])
    }

    func writeIntegrity(_ text: inout PrometheusText) {
        text.gauge("nexadb_damaged_tables", "Tables in use that are known to be damaged.", engine.damagedTables.count)
        let foundCount =
            jobs.scrubber.foundCount + (replication?.counters.repairs.earlierFoundCount.load(ordering: .relaxed) ?? 0)
        text.counter("nexadb_damaged_tables_found_total", "Tables found damaged.", UInt64(foundCount))
        text.counter(
            "nexadb_scrub_bytes_total", "Bytes verified by the scrub.", jobs.scrubber.scrubbedByteCount.load(ordering: .relaxed))
        text.counter(
            "nexadb_scrub_passes_total", "Completed passes of the scrub.", jobs.scrubber.passCount.load(ordering: .relaxed))
        guard let repairs = replication?.counters.repairs else { return }
        text.counter("nexadb_repairs_total", "Snapshots installed because of damage or a resync.", repairs.count)
    }
}
