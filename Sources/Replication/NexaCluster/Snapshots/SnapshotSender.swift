// Serves snapshots to followers. One checkpoint is shared by all followers that request it while it
// is recent. Each follower pulls the files chunk by chunk, so a slow one does not delay the others.
// `HeldCheckpoints` decides how long a checkpoint is kept.
//
//     SNAPSHOT_BEGIN ─► checkpoint (hard links) ─► SNAPSHOT_MANIFEST
//     SNAPSHOT_GET   ─► read                    ─► SNAPSHOT_CHUNK
//     SNAPSHOT_DONE  ─► removed, unless another follower holds it
//
// Confined to the replication loop. File I/O runs on the snapshot worker.

import Logging
import NIOCore
import NexaReplication
import NexaStorage
import NexaSystem

final class SnapshotSender {
    /// An older checkpoint is not offered to a further follower.
    private static let sharedAgeMax: Microseconds = 30_000_000

    private let replica: Replica
    private let engine: Engine
    private let eventLoop: any EventLoop
    private let logger: Logger
    private let checkpoints: HeldCheckpoints
    private let worker: WALWorker
    private let connections: ConnectionTable
    private var awaitingCheckpoint: [ReplicationConnection] = []

    init(_ replica: Replica, _ environment: ReplicationEnvironment, worker: WALWorker, connections: ConnectionTable) {
        self.replica = replica
        self.worker = worker
        self.connections = connections
        engine = environment.engine
        eventLoop = environment.eventLoop
        logger = environment.logger
        checkpoints = environment.checkpoints
    }

    func receive(_ message: ReplicationMessage, from connection: ReplicationConnection) {
        // The state machine may have closed the connection, or it may never have sent a hello.
        guard connection.isFollower, connections[connection.session] === connection else {
            return connection.close(.stop(ReplicationStop(.protocolError, "only followers can request a snapshot")))
        }
        switch message {
        case .snapshotBegin(let request): begin(request, for: connection)
        case .snapshotGet(let request):
            guard connection.chunks.enqueue(request) else {
                return connection.close(.stop(ReplicationStop(.protocolError, "too many snapshot chunks requested")))
            }
            readNextChunk(for: connection)
        case .snapshotDone(let done):
            worker.run { [checkpoints, holder = connection.peerName ?? ""] in checkpoints.release(done.id, by: holder) }
        default: break
        }
    }

    func remove(_ connection: ReplicationConnection) { awaitingCheckpoint.removeAll { $0 === connection } }

    // MARK: - Checkpoints

    private func begin(_ request: SnapshotBegin, for connection: ReplicationConnection) {
        let now = HeldCheckpoints.now()
        let slot = connection.peerName ?? ""
        let oldest = engine.oldestLogLSN ?? 0
        // The WAL must continue where the checkpoint ends, and a follower rejects a checkpoint that
        // is older than its own log.
        let reusable = checkpoints.join(slot) { held in
            held.purpose == .follower && held.checkpoint.manifest.point.lsn + 1 >= oldest
                && held.checkpoint.manifest.point.position >= connection.lastPosition
                && (held.id == request.resume || held.holders.contains(slot) || now - min(now, held.madeAt) < Self.sharedAgeMax)
        }
        if let reusable { return offer(reusable, to: [connection]) }
        guard !awaitingCheckpoint.contains(where: { $0 === connection }) else { return }
        awaitingCheckpoint.append(connection)
        guard awaitingCheckpoint.count == 1 else { return }
        worker.run(returningTo: eventLoop) { [checkpoints] in
            Result { try checkpoints.make(.follower, for: [slot]) }
        } completion: { [self] result in
            checkpointFinished(result)
        }
    }

    private func checkpointFinished(_ result: Result<HeldCheckpoints.Held, any Error>) {
        let followers = awaitingCheckpoint
        awaitingCheckpoint.removeAll()
        switch result {
        case .failure(let error):
            logger.error("cannot create a snapshot", metadata: ["error": "\(error)"])
            for connection in followers { connection.close(.stop(ReplicationStop(.slotLost, "cannot create a snapshot"))) }
        case .success(let held):
            for connection in followers { _ = checkpoints.join(connection.peerName ?? "") { $0.id == held.id } }
            offer(held, to: followers)
        }
    }

    private func offer(_ held: HeldCheckpoints.Held, to followers: [ReplicationConnection]) {
        guard let manifest = SnapshotManifest(held.checkpoint.manifest, id: held.id, clusterID: replica.node.clusterID) else {
            logger.error("a snapshot has too many files")
            for connection in followers { connection.close(.stop(ReplicationStop(.slotLost, "it has too many files"))) }
            return
        }
        for connection in followers {
            replica.handle(.snapshotOffered(connection.session, through: manifest.position.lsn))
            connection.send(.snapshotManifest(manifest))
        }
    }

    // MARK: - Chunks

    private func readNextChunk(for connection: ReplicationConnection) {
        guard !connection.isClosed, let request = connection.chunks.next() else { return }
        worker.run(returningTo: eventLoop) { [checkpoints] in
            // The peer is told that the checkpoint is gone, and requests a new one.
            IOErrorLog.attempt("reading a checkpoint") { () throws(StorageError) in try checkpoints.read(request) } ?? nil
        } completion: { [self] chunk in
            send(chunk, for: request, to: connection)
        }
    }

    private func send(_ chunk: HeldCheckpoints.Chunk?, for request: SnapshotGet, to connection: ReplicationConnection) {
        let byteCount = chunk?.bytes.count ?? 0
        connection.chunks.didRead(byteCount: byteCount)
        let bound = NIOLoopBound((self, connection), eventLoop: eventLoop)
        connection.sendChunk(chunk, for: request) {
            let (sender, connection) = bound.value
            connection.chunks.didSend(byteCount: byteCount)
            sender.readNextChunk(for: connection)
        }
        readNextChunk(for: connection)
    }
}
