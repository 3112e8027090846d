import Logging
import NexaDocumentModel
import NexaDocuments
import NexaSystem
import Synchronization

/// What a node keeps in memory for moves. As a job, it lifts a fence whose mover has not come back.
package final class MoveKeeper: Job, Sendable {
    /// From when this node has first seen a fence as the leader.
    static let fenceNanoseconds: UInt64 = 3_000_000_000

    package let priority = JobPriority.foreground
    private let host: JobHost
    /// Held during a step that changes a target, so that its ticket stays valid. By the hash of the
    /// database's name.
    private let stripes: [NexaLock] = (0..<16).map { _ in NexaLock() }
    /// By the LSN of the fence.
    private let deadlines = Mutex<[LSN: UInt64]>([:])
    private let schemas = Mutex<(version: LSN, digests: [String: String])>((0, [:]))
    /// The first parts of a chunk that exceeds `max-frame`.
    let staged = Mutex<[String: (ticket: UInt64, bytes: [UInt8])]>([:])

    init(_ host: JobHost) { self.host = host }

    func withLock<Result>(of database: String, _ body: () throws(DocumentError) -> Result) throws(DocumentError) -> Result {
        let lock: NexaLock = stripes[Int(database.hashValue.magnitude % UInt(stripes.count))]
        lock.lock()
        defer { lock.unlock() }
        return try body()
    }

    /// `MoveSchema.digest`, computed once for each state of the catalog.
    func digest(of database: String, in view: CatalogView) throws(DocumentError) -> String {
        if let known = schemas.withLock({ $0.version == view.lsn ? $0.digests[database] : nil }) { return known }
        let digest: String = try MoveSchema(of: database, in: view).digest
        schemas.withLock { schemas in
            if schemas.version != view.lsn { schemas = (view.lsn, [:]) }
            schemas.digests[database] = digest
        }
        return digest
    }

    package func step() throws(DocumentError) -> JobStep {
        let catalog: Catalog = host.store.catalog
        guard catalog.hasClosedDatabases, host.isLeader() else { return .idle }
        let (view, now): (CatalogView, UInt64) = (catalog.view, MonotonicClock.nanoseconds())
        var current: [LSN: UInt64] = [:]
        for database in view.closedDatabases {
            guard let fenced = view.placement(of: database), fenced.phase == .fenced else { continue }
            let deadline: UInt64 = deadlines.withLock { $0[fenced.lsn] } ?? now + Self.fenceNanoseconds
            current[fenced.lsn] = deadline
            guard deadline <= now else { continue }
            let result = try catalog.changePlacement(of: database) { placement, _ in placement?.unfencing(fenced.lsn) }
            if result.placement?.phase == .moving {
                host.logger.warning("the cutover of a move has timed out; writes continue", metadata: ["database": "\(database)"])
            }
        }
        deadlines.withLock { $0 = current }
        return .idle
    }
}
