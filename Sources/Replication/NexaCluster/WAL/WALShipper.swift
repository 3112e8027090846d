// Ships WAL records to followers. Each `ShipOrder` becomes one batch, read from the WAL on the
// replication loop. The send window bounds the unacknowledged bytes, so nothing is queued per
// follower. Confined to the replication loop.

import Logging
import NexaReplication
import NexaStorage
import NexaSystem
import NexaWAL

final class WALShipper {
    /// A buffer that grew beyond this for one large record is freed after use.
    private static let retainedBufferByteCountMax = 4 << 20

    private let replica: Replica
    private let engine: Engine
    private let logger: Logger
    private let counters: ReplicationCounters
    private let connections: ConnectionTable
    /// Each follower's read position.
    private var tails: [SessionID: LogTail] = [:]
    /// Holds the batch that is being assembled.
    private var buffer = UnsafeMutableRawBufferPointer(start: nil, count: 0)

    init(_ replica: Replica, _ environment: ReplicationEnvironment, connections: ConnectionTable) {
        self.replica = replica
        self.connections = connections
        engine = environment.engine
        logger = environment.logger
        counters = environment.counters
    }

    deinit { buffer.deallocate() }

    func remove(_ session: SessionID) { tails[session] = nil }
    func removeAll() { tails.removeAll() }

    func ship(_ order: ShipOrder, to session: SessionID) {
        guard let connection = connections[session] else { return }
        if tails[session]?.nextLSN != order.first { tails[session] = engine.tail(from: order.first) }
        do throws(StorageError) {
            try send(order, tails[session]!, connection)
        } catch {
            logger.error(
                "the log cannot be read for a follower", metadata: ["peer": "\(connection.peerName ?? "")", "error": "\(error)"])
            tails[session] = nil
            replica.handle(.shipped(session, last: order.first - 1, byteCount: 0))
            connection.close(.stop(ReplicationStop(.slotLost, "the log cannot be read")))
        }
    }

    private func send(_ order: ShipOrder, _ tail: LogTail, _ connection: ReplicationConnection) throws(StorageError) {
        let session = connection.session
        let limit = min(order.limit, lastLSNOfEpoch(at: order.first), engine.syncingLSN)
        switch try read(tail, upTo: limit, byteCountMax: order.byteCountMax) {
        case .records(let batch):
            let header = BatchHeader(
                stamp: order.stamp, recordEpoch: batch.epoch, first: batch.firstLSN, last: batch.lastLSN,
                previousChain: batch.previousChain)
            let sent = connection.sendBatch(header, records: UnsafeRawBufferPointer(rebasing: buffer[..<batch.byteCount]))
            shrinkBuffer()
            counters.shipped(batch.byteCount, wire: sent)
            replica.handle(.shipped(session, last: batch.lastLSN, byteCount: UInt64(batch.byteCount)))
        case .caughtUp, .needsRoom: replica.handle(.shipped(session, last: order.first - 1, byteCount: 0))
        case .gone(let oldest):
            tails[session] = nil
            replica.handle(.shipGone(session, oldest: oldest))
        }
    }

    /// Reads as many records as fit into `byteCountMax`, or a single larger one.
    private func read(_ tail: LogTail, upTo limit: LSN, byteCountMax: Int) throws(StorageError) -> LogTail.Filling {
        reserveBuffer(byteCountMax)
        let result = try tail.fill(UnsafeMutableRawBufferPointer(rebasing: buffer[..<byteCountMax]), upTo: limit)
        guard case .needsRoom(let byteCount) = result else { return result }
        reserveBuffer(byteCount)
        return try tail.fill(UnsafeMutableRawBufferPointer(rebasing: buffer[..<byteCount]), upTo: limit)
    }

    /// A batch never spans two epochs.
    private func lastLSNOfEpoch(at lsn: LSN) -> LSN {
        for start in replica.node.log.history.entries where start.firstLSN > lsn { return start.firstLSN - 1 }
        return .max
    }

    private func reserveBuffer(_ byteCount: Int) {
        guard buffer.count < byteCount else { return }
        buffer.deallocate()
        buffer = .allocate(byteCount: byteCount, alignment: 16)
    }

    private func shrinkBuffer() {
        guard buffer.count > Self.retainedBufferByteCountMax else { return }
        buffer.deallocate()
        buffer = UnsafeMutableRawBufferPointer(start: nil, count: 0)
    }
}
