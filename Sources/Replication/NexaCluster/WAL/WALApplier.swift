// Changes the WAL for the state machine and reports the engine's positions back to it: appends
// replicated batches, begins epochs, and stops and resumes local writes.
//
// Changes run on the WAL worker in the order of their effects, and their results return as events.
// Confined to the replication loop.

import NIOCore
import NexaReplication
import NexaStorage
import NexaSystem
import NexaWAL

final class WALApplier {
    /// Truncation and snapshot installation restart the node, so a driver sees one log generation.
    private static let generation: UInt64 = 0

    let admission: AppendAdmission
    private let replica: Replica
    private let engine: Engine
    private let eventLoop: any EventLoop
    private let counters: ReplicationCounters
    private let worker: WALWorker
    private let onProgress: () -> Void
    /// The batch whose event is being processed.
    private var receivedBatch: (records: ByteBuffer, previousChain: UInt64)?
    /// The end of the log in bytes, from which lag is computed.
    private var byteCount: UInt64
    /// The engine's `loggedByteCount` when it was last added to `byteCount`.
    private var loggedByteCount: UInt64 = 0
    private var reportedSyncingLSN: LSN = 0

    /// `onProgress` is called at the end of every `reportProgress`.
    init(
        _ replica: Replica, _ environment: ReplicationEnvironment, byteCount: UInt64, worker: WALWorker,
        onProgress: @escaping () -> Void
    ) {
        self.replica = replica
        self.byteCount = byteCount
        self.worker = worker
        self.onProgress = onProgress
        admission = AppendAdmission(replica, environment)
        engine = environment.engine
        eventLoop = environment.eventLoop
        counters = environment.counters
    }

    /// Reports the positions that have advanced in the engine.
    func reportProgress() {
        guard !replica.isStopped else { return }
        if replica.role == .leader || replica.role == .fenced {
            let logged = engine.loggedByteCount
            byteCount += logged - loggedByteCount
            loggedByteCount = logged
            // Records are shipped while the leader is still syncing them.
            let syncing = engine.syncingLSN
            if syncing > reportedSyncingLSN {
                reportedSyncingLSN = syncing
                replica.handle(.appended(end: syncing, byteCount: byteCount, durable: engine.durableLSN))
            }
        }
        let applied = engine.appliedLSN
        if applied > replica.node.log.applied { replica.handle(.applied(applied, generation: Self.generation)) }
        let durable = engine.durableLSN
        if durable > replica.node.log.durable { replica.handle(.durable(durable, generation: Self.generation)) }
        onProgress()
    }

    // MARK: - Following

    /// Validates a WAL_BATCH and offers it to the state machine. Returns false if it cannot be decoded.
    ///
    /// If `payload` lies in `owner` at `offset`, the records are sliced from it without a copy.
    func receive(_ payload: UnsafeRawBufferPointer, owner: ByteBuffer?, offset: Int, from session: SessionID) -> Bool {
        guard let (header, bytes) = try? BatchHeader.decode(payload) else { return false }
        counters.received(bytes.count)
        switch BatchValidator.validate(header, bytes) {
        case .failure(let fault): replica.handle(.damagedBatch(session, reason: fault.reason))
        case .success where !admission.admits(bytes, from: session):
            // Its stamp still shows that the leader is alive, and how far this node is behind.
            guard let leader = replica.node.leader?.node else { break }
            let heartbeat = Heartbeat(stamp: header.stamp, leader: leader, topologyVersion: replica.node.configuration.version)
            replica.handle(.upstream(session, .heartbeat(heartbeat)))
        case .success(let arrival):
            let records: ByteBuffer
            if let owner {
                let start = offset + (bytes.baseAddress! - payload.baseAddress!)
                records = owner.getSlice(at: start, length: bytes.count)!
            } else {
                records = ByteBuffer(bytes: bytes)
            }
            receivedBatch = (records, header.previousChain)
            replica.handle(.batch(session, arrival))
            receivedBatch = nil
        }
        return true
    }

    /// Appends the batch that `receive` is offering.
    func appendReceivedBatch() {
        guard let batch = receivedBatch else { preconditionFailure("an append without its batch") }
        receivedBatch = nil
        byteCount += UInt64(batch.records.readableBytes)
        worker.append(batch.records, previousChain: batch.previousChain)
    }

    // MARK: - Leading

    func beginEpoch(_ epoch: Epoch) {
        let name = Array(replica.node.setup.name.utf8.prefix(EpochStartRecord.nodeIDByteCountMax))
        worker.run(returningTo: eventLoop) { [engine] () -> NodeEvent in
            do {
                let lsn = try engine.beginEpoch(epoch, nodeID: name)
                return .epochStartAppended(epoch, lsn: lsn, chain: try engine.chain(at: lsn) ?? 0)
            } catch {
                return .logFailed(reason: "epoch \(epoch) cannot begin: \(error)")
            }
        } completion: { [self] event in
            replica.handle(event)
            reportProgress()
        }
        loggedByteCount = engine.loggedByteCount
    }

    /// Stops local commits. `makeEvent` receives the LSN and the chain hash at which the WAL ends.
    func sealWrites(_ makeEvent: @escaping @Sendable (LSN, UInt64) -> NodeEvent) {
        worker.run(returningTo: eventLoop) { [engine] () -> NodeEvent in
            do {
                try engine.follow()
                let point = engine.durablePoint
                return makeEvent(point.lsn, point.chain)
            } catch {
                return .logFailed(reason: "the log cannot be sealed: \(error)")
            }
        } completion: { [self] event in
            reportProgress()
            replica.handle(event)
        }
    }

    /// Allows local commits again, after all queued work.
    func resumeWrites(completion: @escaping () -> Void) {
        worker.run(returningTo: eventLoop, { [engine] in engine.resumeLeading() }, completion: completion)
    }
}
