import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// What a cluster's log says about the directory that it has joined (docs/internals/directory.md).
/// Every member reads it, with or without the setting, and a backup contains it.
package struct DirectoryMembership: Equatable, Sendable {
    /// The setting `directory`.
    package var address: String
    /// Drawn when the first cluster joined.
    package var directoryID: String
    /// This cluster's id in the directory. A restored cluster has another one.
    package var clusterID: String
    /// How far the directory has come. One that is behind this has lost data.
    package var era: UInt64
    package var changeCount: UInt64
    /// The addresses of the directory's clusters, by id.
    package var clusters: [String: [String]]
    /// The directory assigns a database of this cluster to another copy, so a restart has to ask it.
    package var withholds: Bool = false

    package init(
        address: String, directoryID: String, clusterID: String, era: UInt64, changeCount: UInt64, clusters: [String: [String]]
    ) {
        (self.address, self.directoryID, self.clusterID) = (address, directoryID, clusterID)
        (self.era, self.changeCount, self.clusters) = (era, changeCount, clusters)
    }

    /// Whether the cluster `id` may hold outdated copies that only the directory can tell.
    package func isBehind(_ id: String) -> Bool { clusterID != id || withholds }

    init?(stored value: UnsafeRawBufferPointer) {
        guard let map = try? MessagePackValue(decoding: value), let address = map["address"]?.stringValue,
            let directoryID = map["id"]?.stringValue, let clusterID = map["cluster"]?.stringValue,
            let era = map["era"]?.intValue.flatMap(UInt64.init(exactly:)),
            let changeCount = map["changes"]?.intValue.flatMap(UInt64.init(exactly:)),
            let listed = map["clusters"]?.arrayValue
        else { return nil }
        var clusters: [String: [String]] = [:]
        for each in listed {
            guard let id = each["id"]?.stringValue, let addresses = each["addresses"]?.arrayValue else { return nil }
            clusters[id] = addresses.compactMap(\.stringValue)
        }
        self.init(
            address: address, directoryID: directoryID, clusterID: clusterID, era: era, changeCount: changeCount,
            clusters: clusters)
        withholds = map["withholds"] == true
    }

    var value: MessagePackValue {
        let listed: [MessagePackValue] = clusters.sorted { $0.key < $1.key }.map { id, addresses in
            ["id": .string(id), "addresses": .array(addresses.map { .string($0) })]
        }
        return [
            "address": .string(address), "id": .string(directoryID), "cluster": .string(clusterID), "era": .uint(era),
            "changes": .uint(changeCount), "clusters": .array(listed), "withholds": .bool(withholds),
        ]
    }
}

extension CatalogView {
    /// Nil unless the cluster has joined a directory.
    package var directoryMembership: DirectoryMembership? { table.directoryMembership }

    /// The names that have a placement, with or without a database.
    package var placedNames: [String] { table.placements.keys }
}

extension Catalog {
    /// Nil leaves the directory. Needs cluster version 2.0: release 1.1.0 takes the entry for a damaged index.
    package func setDirectoryMembership(_ membership: DirectoryMembership?) throws(DocumentError) {
        changes.lock()
        defer { changes.unlock() }
        guard membership != view.directoryMembership else { return }
        try clusterVersion.require(.release20, for: "Remembering the directory")
        let (batch, key): (WriteBatch, [UInt8]) = (WriteBatch(reserve: 512), CatalogRecord.key(.directory, []))
        if let membership {
            put(key, membership.value.encoded(), to: batch)
        } else {
            noteTime(in: batch)
            key.withUnsafeBytes { batch.delete(key: $0) }
        }
        let lsn: LSN = try commit(batch, .disk)
        apply(batch.bytes, lsn: lsn)
    }
}
