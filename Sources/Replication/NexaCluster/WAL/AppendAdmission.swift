// Pauses a follower whose disk has no space for the leader's records. It discards the batches of
// the connection, but keeps it: the node still hears its leader, votes and serves reads, and the
// leader sees a follower that lags. When there is space again, a new connection resumes the stream.
//
// Confined to the replication loop.

import NexaReplication
import NexaStorage
import NexaSystem
import NexaWAL

final class AppendAdmission {
    /// The stream resumes when this much more than the discarded batch fits.
    private static let resumeByteCount = 1 << 20

    private let replica: Replica
    private let engine: Engine
    /// The connection on which a batch was discarded, and that batch's size.
    private var paused: (session: SessionID, byteCount: Int)?
    /// An upper bound of the bytes that were admitted and are not yet in the WAL.
    private var queuedByteCount = 0

    init(_ replica: Replica, _ environment: ReplicationEnvironment) {
        self.replica = replica
        engine = environment.engine
    }

    var isPaused: Bool { paused != nil && replica.node.role != .leader }

    func admits(_ records: UnsafeRawBufferPointer, from session: SessionID) -> Bool {
        guard paused?.session != session else { return false }
        let log = replica.node.log
        if log.durable >= log.end { queuedByteCount = 0 }
        let fits = engine.admitsReplicated(byteCount: records.count, queuedByteCount: queuedByteCount)
        if fits { paused = nil }
        if fits || Self.holdsNoDocuments(records) {
            queuedByteCount = min(queuedByteCount + records.count, Int(replica.node.setup.options.windowByteCount))
            return true
        }
        paused = (session, records.count)
        return false
    }

    /// The paused connection, once there is space. The caller closes it.
    func takeSessionToResume() -> SessionID? {
        guard let paused, engine.admitsReplicated(byteCount: paused.byteCount + Self.resumeByteCount, queuedByteCount: 0)
        else { return nil }
        self.paused = nil
        return paused.session
    }

    /// A new epoch and a drop must get through, because they are how space is freed.
    private static func holdsNoDocuments(_ records: UnsafeRawBufferPointer) -> Bool {
        var cursor = ReplicatedRecordCursor(records)
        while let record = try? cursor.next() {
            if record.header.type == .batch { return false }
        }
        return true
    }
}
