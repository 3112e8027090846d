// Fetches a snapshot from the upstream: requests a manifest, pulls the missing chunks with a few
// requests outstanding, and restarts the node to replace its data. The old data serves reads until
// then. Received chunks survive a broken connection or a crash, and the next transfer resumes.
//
//     SNAPSHOT_BEGIN ─► SNAPSHOT_MANIFEST ─► [SNAPSHOT_GET ─► SNAPSHOT_CHUNK]... ─► SNAPSHOT_DONE
//
// Confined to the replication loop. Files are written on the snapshot worker.

import Logging
import NIOCore
import NexaReplication
import NexaStorage
import NexaSystem

final class SnapshotReceiver {
    /// The pause before another attempt at a snapshot that does not fit on the disk.
    private static let spaceRetryDelay = TimeAmount.seconds(3)

    private let replica: Replica
    private let environment: ReplicationEnvironment
    private let worker: WALWorker
    private let connections: ConnectionTable
    private let onRestart: @Sendable (RestartReason) -> Void
    /// The session over which a snapshot is being fetched.
    private var session: SessionID?
    /// Nil until the manifest has arrived.
    private var download: SnapshotDownload?
    /// The number of requests without a response, and when the last one was sent.
    private var outstanding = (count: 0, since: Microseconds(0))
    /// The ID in the last manifest, with which a new connection resumes the transfer.
    private var resumeID: UInt64?
    /// Chunks of an earlier transfer may be on disk.
    private var mayHaveChunks = true
    /// `download` has run out of space; the results of its remaining steps are ignored.
    private var isWaitingForSpace = false
    private var lackedSpaceAt: Microseconds?

    init(
        _ replica: Replica, _ environment: ReplicationEnvironment, worker: WALWorker, connections: ConnectionTable,
        onRestart: @escaping @Sendable (RestartReason) -> Void
    ) {
        self.replica = replica
        self.environment = environment
        self.worker = worker
        self.connections = connections
        self.onRestart = onRestart
    }

    func begin(_ session: SessionID) {
        guard let connection = connections[session] else {
            return replica.handle(.snapshotFailed(session, reason: "the connection ended"))
        }
        self.session = session
        outstanding = (1, Replica.now())
        connection.send(.snapshotBegin(SnapshotBegin(slot: replica.node.setup.name, resume: resumeID)))
    }

    func receive(_ manifest: SnapshotManifest, from connection: ReplicationConnection) {
        guard session == connection.session, download == nil else { return }
        outstanding.count = 0
        guard replica.node.acceptsSnapshot(at: manifest.position) else {
            // Releasing it makes the upstream create a new one for the next request.
            connection.send(.snapshotDone(SnapshotDone(id: manifest.id, isInstalled: false)))
            resumeID = nil
            return abort("the snapshot at \(manifest.position) is older than the log of this node")
        }
        resumeID = manifest.id
        let bytes = manifest.files.reduce(0) { $0 + $1.byteCount }
        environment.logger.notice(
            "fetching a snapshot",
            metadata: ["files": "\(manifest.files.count)", "bytes": "\(bytes)", "lsn": "\(manifest.position.lsn)"])
        let download = SnapshotDownload(
            session: connection.session, manifest: manifest, commonLSN: replica.node.snapshotCommonLSN)
        self.download = download
        (mayHaveChunks, isWaitingForSpace) = (true, false)
        environment.counters.snapshot(total: bytes)
        runStep(of: download) { [environment] in
            download.begin(environment.engine, directory: environment.directory, fileSystem: environment.fileSystem)
        }
    }

    func receive(_ header: ChunkHeader, _ bytes: ByteBuffer, from session: SessionID) {
        guard let download, download.session == session, header.id == download.manifest.id else { return }
        outstanding.count = max(0, outstanding.count - 1)
        environment.counters.snapshot(received: bytes.readableBytes)
        runStep(of: download) { download.write(header, bytes) }
    }

    /// Aborts a transfer whose requests get no response. Nothing else detects that dead connection:
    /// the state machine does not monitor it during a snapshot, and TCP with nothing to send reports
    /// no failure for hours. The manifest may take longer, because it needs a checkpoint.
    func abortIfStalled() {
        guard let session, outstanding.count > 0, let connection = connections[session] else { return }
        let options = replica.node.setup.options
        let (now, since) = (Replica.now(), max(connection.lastReadAt, outstanding.since))
        guard now - min(now, since) > (download == nil ? options.stuckAfter : options.deadAfter) else { return }
        abort("the snapshot transfer timed out")
    }

    /// Removes the chunks of a transfer that the node has done without.
    func discardAbandonedIfLowOnSpace() {
        guard mayHaveChunks, session == nil, environment.engine.isLowOnSpace,
            replica.node.isStreaming || replica.node.role == .leader
        else { return }
        mayHaveChunks = false
        worker.run { [engine = environment.engine] in engine.discardIncomingSnapshot() }
    }

    /// Aborts the transfer if it runs over `session`.
    func abort(_ session: SessionID, reason: String) {
        if self.session == session { abort(reason) }
    }

    private func abort(_ reason: String) {
        guard let session, download?.claimOutcome() ?? true else { return }
        self.session = nil
        outstanding.count = 0
        if let download { worker.run { download.close() } }
        download = nil
        replica.handle(.snapshotFailed(session, reason: reason))
    }

    /// True from one failed attempt to the next.
    var lacksSpace: Bool { lackedSpaceAt.map { Replica.now() - $0 < 2 * Self.spaceRetryDelay.nanoseconds / 1_000 } ?? false }

    private func runStep(of download: SnapshotDownload, _ step: @escaping @Sendable () -> SnapshotDownload.Progress) {
        worker.run(returningTo: environment.eventLoop, step) { [self] progress in stepFinished(download, progress) }
    }

    private func stepFinished(_ download: SnapshotDownload, _ progress: SnapshotDownload.Progress) {
        guard self.download === download, !isWaitingForSpace else { return }
        environment.counters.snapshot(present: download.presentByteCount)
        let connection = connections[download.session]
        switch progress {
        case .needs(let requests):
            outstanding = (outstanding.count + requests.count, Replica.now())
            for request in requests { connection?.send(.snapshotGet(request)) }
        case .failed(let reason): abort(reason)
        case .lacksSpace(let reason):
            environment.logger.error("no disk space for the snapshot", metadata: ["reason": "\(reason)"])
            (isWaitingForSpace, lackedSpaceAt) = (true, Replica.now())
            outstanding.count = 0
            environment.eventLoop.assumeIsolated().scheduleTask(in: Self.spaceRetryDelay) { [self] in
                if self.download === download, !replica.isStopped { abort(reason) }
            }
        case .complete:
            environment.logger.notice("snapshot received", metadata: ["lsn": "\(download.manifest.position.lsn)"])
            connection?.send(.snapshotDone(SnapshotDone(id: download.manifest.id, isInstalled: true)))
            onRestart(.snapshot(upstream: replica.node.leader?.address))
        }
    }
}
