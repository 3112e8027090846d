// `max_stored_bytes`. A request that may add data is refused at once by a full database, and each
// commit is refused if it would take the database more than a margin beyond its limit.

import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaWire

extension TenantLimiter: StorageQuota {
    /// Lets the write that crosses the limit succeed if it is small. The database is then full for
    /// all writes alike, instead of taking ever smaller ones.
    private static let marginByteCount: Int = 64 << 10

    package func isLimited(_ database: String) -> Bool { storageLimit(of: database) != nil }

    /// `exceeds` tells whether the request needs more than the bytes that are left.
    func checkStorage(of database: String, exceeds: (Int) throws(DocumentError) -> Bool = { _ in false }) throws(DocumentError) {
        guard let limit = storageLimit(of: database) else { return }
        let room: Int = limit.value - storage.size(of: database, limit: limit.value)
        if room > 0, try !exceeds(room) { return }
        throw limit.error(.quotaExceeded, advice: ": delete documents, or have the limit raised")
    }

    package func charge(_ growths: [Growth], for commit: () throws(DocumentError) -> LSN) throws(DocumentError) -> LSN {
        var charges: [(meter: StorageMeter, limit: TenantLimit, growths: [Growth], byteCount: Int)] = []
        for growth in growths {
            let database: String = growth.collection.database
            if let place = charges.firstIndex(where: { $0.meter.database == database }) {
                charges[place].growths.append(growth)
                charges[place].byteCount += growth.byteCount
            } else if let limit = storageLimit(of: database) {
                charges.append((storage.meter(of: database), limit, [growth], growth.byteCount))
            }
        }
        // Reserved before the check, so that concurrent commits cannot all count on the same room.
        for charge in charges { charge.meter.reserve(max(0, charge.byteCount)) }
        defer { for charge in charges { charge.meter.reserve(-max(0, charge.byteCount)) } }
        for (meter, limit, _, byteCount) in charges where byteCount > 0 {
            // In this order: a commit that ends between the two is counted twice, and never missed.
            let reserved: Int = meter.reservedByteCount
            try Self.check(meter.size(limit: limit.value, wanting: reserved) + reserved, adding: byteCount, within: limit)
        }
        let lsn: LSN = try commit()
        for charge in charges { charge.meter.noteRewrites(charge.growths, at: lsn) }
        return lsn
    }

    package func checkReplacement(_ growth: Growth) throws(DocumentError) {
        guard let limit = storageLimit(of: growth.collection.database) else { return }
        let meter: StorageMeter = storage.meter(of: growth.collection.database)
        let size: Int = meter.size(limit: limit.value)
        let byteCount: Int = growth.byteCount - meter.size(ofCollection: growth.collection.id)
        if byteCount > 0 { try Self.check(size + byteCount, adding: byteCount, within: limit) }
    }

    /// Only the leader enforces it.
    private func storageLimit(of database: String) -> TenantLimit? {
        replicationState.leads ? limit(.storedBytes, of: database) : nil
    }

    private static func check(_ total: Int, adding byteCount: Int, within limit: TenantLimit) throws(DocumentError) {
        guard total > limit.value + marginByteCount else { return }
        throw limit.error(
            .quotaExceeded, advice: " with the \(byteCount) bytes of this write: delete documents, or have the limit raised")
    }
}
