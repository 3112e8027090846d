import Logging
import NexaDocumentModel
import NexaDocuments
import NexaSystem
import Synchronization

/// What a node keeps in memory for moves. As a job on the leader, it ends the cutovers whose mover has
/// not come back: it lifts a fence, and delivers a committed release.
package final class MoveKeeper: Job, Sendable {
    /// From when this node has first seen a fence as the leader.
    private static let fenceNanoseconds: UInt64 = 2_000_000_000

    package let priority = JobPriority.foreground
    private let host: JobHost
    /// Held during a step that changes a target, so that its ticket stays valid. By the hash of the
    /// database's name.
    private let stripes: [NexaLock] = (0..<16).map { _ in NexaLock() }
    private let log: ChangeLog
    private let courier: ReleaseCourier
    /// By the LSN of a fence or release, in `MonotonicClock`.
    private let firstSeen = Mutex<[LSN: UInt64]>([:])
    let memory = MoveMemory()

    init(_ host: JobHost, _ log: ChangeLog, _ courier: ReleaseCourier) {
        (self.host, self.log, self.courier) = (host, log, courier)
    }

    func withLock<Result>(of database: String, _ body: () throws(DocumentError) -> Result) throws(DocumentError) -> Result {
        let lock: NexaLock = stripes[Int(database.hashValue.magnitude % UInt(stripes.count))]
        lock.lock()
        defer { lock.unlock() }
        return try body()
    }

    package func step() throws(DocumentError) -> JobStep {
        let catalog: Catalog = host.store.catalog
        memory.expire(in: catalog.view)
        catalog.expireThrottles()
        guard catalog.hasClosedDatabases, host.isLeader() else { return .idle }
        for (database, release) in courier.takeDelivered() {
            try catalog.changePlacement(of: database) { placement, _ in placement?.confirming(ticket: release.ticket) }
            host.logger.notice("completed a move without its mover", metadata: ["database": "\(database)"])
        }
        let (view, now): (CatalogView, UInt64) = (catalog.view, MonotonicClock.nanoseconds())
        var (seen, undelivered): ([LSN: UInt64], [ReleaseCourier.Release]) = ([:], [])
        for database in view.unsettledDatabases {
            guard let placement = view.placement(of: database) else { continue }
            let since: UInt64 = firstSeen.withLock { $0[placement.lsn] } ?? now
            seen[placement.lsn] = since
            if placement.phase == .released {
                if since < now, placement.lsn <= log.committedLSN { undelivered.append((database, placement)) }
            } else if now - since >= Self.fenceNanoseconds {
                let result = try catalog.changePlacement(of: database) { current, _ in current?.unfencing(placement.lsn) }
                guard result.placement?.phase == .moving else { continue }
                host.logger.warning("the cutover of a move has timed out; writes continue", metadata: ["database": "\(database)"])
            }
        }
        firstSeen.withLock { $0 = seen }
        courier.send(undelivered)
        return .idle
    }
}
