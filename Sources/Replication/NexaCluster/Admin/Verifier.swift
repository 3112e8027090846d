// Serves VERIFY: waits until the requested LSN is visible, pins a snapshot at exactly that LSN and
// hashes its content. Hashing runs in slices on the snapshot worker, which serves followers'
// snapshots in between, and pauses while too many responses are unsent.
//
//     pending --(visible, pinned)--> slice, slice, ... --> done
//
// A verification also ends with its connection or after `durationMax`. Confined to the replication
// loop; a slice owns the walk while it runs, and only one runs at a time.

import NIOCore
import NexaDocuments
import NexaReplication
import NexaStorage
import NexaSystem
import Synchronization

final class Verifier {
    /// With either limit a slice takes a few milliseconds.
    private static let sliceEntryCount = 2048
    private static let sliceByteCount: UInt64 = 1 << 20
    private static let unsentCountMax = 16
    /// Bounded because the pinned snapshot keeps compactions from dropping old versions.
    private static let durationMax: Microseconds = 3_600_000_000
    private static let concurrencyMax = 2

    private let replica: Replica
    private let engine: Engine
    private let accessMethods: IndexAccessMethods
    private let eventLoop: any EventLoop
    private let worker: WALWorker
    private var verifications: [Verification] = []

    init(_ replica: Replica, _ environment: ReplicationEnvironment, worker: WALWorker) {
        self.replica = replica
        self.worker = worker
        engine = environment.engine
        accessMethods = environment.accessMethods
        eventLoop = environment.eventLoop
    }

    func hasRequest(from connection: ReplicationConnection) -> Bool { verifications.contains { $0.connection === connection } }

    func verify(_ request: Verify, for connection: ReplicationConnection) {
        guard verifications.count < Self.concurrencyMax, !hasRequest(from: connection) else {
            let progress = VerifyReply(
                .failed, lsn: request.lsn ?? 0, reason: "a verification is already in progress", mayTryAgain: true)
            return connection.send(.verifyProgress(progress))
        }
        let verification = Verification(connection, lsn: request.lsn ?? engine.visibleLSN, deadline: Replica.now() + request.wait)
        verifications.append(verification)
        startIfVisible(verification)
    }

    /// Called when the WAL has advanced, and at every tick.
    func startPending() {
        for verification in verifications where !verification.hasStarted { startIfVisible(verification) }
    }

    func cancel(for connection: ReplicationConnection) {
        for verification in verifications where verification.connection === connection { end(verification) }
    }

    func cancelAll() {
        for verification in verifications { end(verification) }
    }

    private func startIfVisible(_ verification: Verification) {
        let visible = engine.visibleLSN
        guard visible >= verification.lsn else {
            if Replica.now() >= verification.deadline {
                fail(verification, "it is at LSN \(visible) and did not reach \(verification.lsn) in time")
            }
            return
        }
        guard let snapshot = engine.makeSnapshot(at: verification.lsn) else {
            return fail(verification, "it no longer has the state at LSN \(verification.lsn)", mayTryAgain: true)
        }
        verification.hasStarted = true
        let epoch = replica.node.log.history.position(at: verification.lsn).epoch
        let chain = verification.lsn == 0 ? nil : engine.readableChain(at: verification.lsn)
        send(VerifyReply(.pinned, lsn: verification.lsn, epoch: epoch, chain: chain), verification)
        runSlice(SerialWalk(walk: ContentWalk(engine, accessMethods, at: snapshot)), verification)
    }

    private func runSlice(_ serial: SerialWalk, _ verification: Verification) {
        worker.run(returningTo: eventLoop) { [isCancelled = verification.isCancelled] () -> SliceResult in
            var result = SliceResult()
            guard !isCancelled.isSet else { return result }
            do {
                result.parts = try serial.walk.step(entryCountMax: Self.sliceEntryCount, byteCountMax: Self.sliceByteCount)
            } catch {
                result.failure = "\(error)"
            }
            result.entryCount = serial.walk.entryCount
            result.byteCount = serial.walk.byteCount
            result.isDone = serial.walk.isDone
            return result
        } completion: { [self] result in
            sliceFinished(result, serial, verification)
        }
    }

    private func sliceFinished(_ result: SliceResult, _ serial: SerialWalk, _ verification: Verification) {
        guard !verification.isCancelled.isSet else { return }
        if let failure = result.failure { return fail(verification, failure) }
        let (lsn, entryCount, byteCount) = (verification.lsn, result.entryCount, result.byteCount)
        for start in stride(from: 0, to: result.parts.count, by: VerifyReply.collectionCountMax) {
            let page = result.parts[start..<min(start + VerifyReply.collectionCountMax, result.parts.count)].map {
                VerifyReply.Collection(id: UInt64($0.id), database: $0.database, name: $0.name, hash: $0.hash, label: $0.label)
            }
            send(VerifyReply(.collections, lsn: lsn, collections: page), verification)
        }
        let now = Replica.now()
        if result.isDone {
            send(VerifyReply(.done, lsn: lsn, entryCount: entryCount, byteCount: byteCount), verification)
            return end(verification)
        }
        guard now < verification.deadline + Self.durationMax else { return fail(verification, "it timed out") }
        if now - verification.lastSentAt > 1_000_000, verification.unsentCount == 0 {
            send(VerifyReply(.hashing, lsn: lsn, entryCount: entryCount, byteCount: byteCount), verification)
        }
        guard verification.unsentCount >= Self.unsentCountMax else { return runSlice(serial, verification) }
        eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(20)) { [self] in
            sliceFinished(SliceResult(entryCount: entryCount, byteCount: byteCount), serial, verification)
        }
    }

    private func send(_ progress: VerifyReply, _ verification: Verification) {
        verification.lastSentAt = Replica.now()
        verification.unsentCount += 1
        let bound = NIOLoopBound(verification, eventLoop: eventLoop)
        verification.connection.send(.verifyProgress(progress)) { bound.value.unsentCount -= 1 }
    }

    private func fail(_ verification: Verification, _ reason: String, mayTryAgain: Bool = false) {
        send(VerifyReply(.failed, lsn: verification.lsn, reason: reason, mayTryAgain: mayTryAgain), verification)
        end(verification)
    }

    private func end(_ verification: Verification) {
        verification.isCancelled.set()
        verifications.removeAll { $0 === verification }
    }
}

/// One VERIFY in progress.
private final class Verification {
    let connection: ReplicationConnection
    let lsn: LSN
    /// When the wait for `lsn` times out.
    let deadline: Microseconds
    let isCancelled = CancelFlag()
    var hasStarted = false
    /// Responses that the socket has not accepted yet.
    var unsentCount = 0
    var lastSentAt: Microseconds = 0

    init(_ connection: ReplicationConnection, lsn: LSN, deadline: Microseconds) {
        self.connection = connection
        self.lsn = lsn
        self.deadline = deadline
    }
}

/// Set once on the replication loop and read on the worker.
private final class CancelFlag: Sendable {
    private let flag = Atomic<Bool>(false)
    var isSet: Bool { flag.load(ordering: .acquiring) }
    func set() { flag.store(true, ordering: .releasing) }
}

/// Sendable because only the worker touches the walk, one slice after the other.
private struct SerialWalk: @unchecked Sendable {
    let walk: ContentWalk
}

private struct SliceResult: Sendable {
    var parts: [ContentWalk.Part] = []
    var entryCount: UInt64 = 0
    var byteCount: UInt64 = 0
    var isDone = false
    var failure: String?
}
