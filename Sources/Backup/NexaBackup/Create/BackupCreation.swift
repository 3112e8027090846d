// Makes a backup: asks the node for a checkpoint, fetches the files that the repository does not have, in pieces with several
// requests under way, and writes the manifest last.
//
//     begin ─► plan: what is missing, what an earlier run fetched ─► [ask ─► piece]... ─► object checked ─► ... ─► manifest
//       ▲                                                              │
//       └── connection lost (the same checkpoint), checkpoint gone (another one) ──┘
//
// Memory holds only the pieces under way. Fetched bytes stay in the repository after a failure, a signal or a crash. The next
// run continues with them, even if it gets another checkpoint, since objects are named by their content.

import NexaBlockingClient
import NexaObjectStore
import NexaReplication
import NexaStorage
import NexaSystem

/// How far a backup has come.
package struct BackupProgress: Sendable {
    package var fileCount = 0
    package var wholeFileCount = 0
    /// Bytes of all files.
    package var byteCount: UInt64 = 0
    /// Of `byteCount`, the bytes that the repository had before this run.
    package var presentByteCount: UInt64 = 0
    /// Bytes that were fetched in this run.
    package var fetchedByteCount: UInt64 = 0

    package init() {}
}

package struct BackupCreation {
    package struct Options: Sendable {
        package var name: BackupName
        package var createdAt: Int64
        package var source: String
        package var bytesPerSecond: UInt64?
        /// How long to try to reach the node again after the connection is lost.
        package var patience = Duration.seconds(60)
        /// Reads the whole backup from the repository before it is committed.
        package var verifies: Bool = false
        /// Backs up only this database.
        package var database: String?

        package init(name: BackupName, createdAt: Int64, source: String) {
            self.name = name
            self.createdAt = createdAt
            self.source = source
        }
    }

    /// The result of a run.
    package struct Outcome: Sendable {
        package var manifest: BackupManifest
        package var progress: BackupProgress
        /// How often the connection was lost, or the node had deleted the checkpoint.
        package var resumptionCount: Int
    }

    static let pieceByteCount = 1 << 20
    private static let beginningCountMax = 5
    static let badFileCountMax = 3

    let repository: BackupRepository
    let source: any CheckpointSource
    private let options: Options
    let report: (BackupProgress) -> Void
    let isInterrupted: () -> Bool
    var throttle: Throttle
    var progress = BackupProgress()
    private var resumptionCount = 0
    var badFileCount = 0
    /// The checkpoint that the node holds for this run.
    private var heldID: UInt64?

    /// - Parameters:
    ///   - report: called after each piece.
    ///   - isInterrupted: asked between pieces.
    package init(
        _ repository: BackupRepository, from source: any CheckpointSource, _ options: Options,
        report: @escaping (BackupProgress) -> Void = { _ in }, isInterrupted: @escaping () -> Bool = { false }
    ) {
        self.repository = repository
        self.source = source
        self.options = options
        self.report = report
        self.isInterrupted = isInterrupted
        throttle = Throttle(bytesPerSecond: options.bytesPerSecond)
    }

    package mutating func run() throws(BackupError) -> Outcome {
        let lock = try repository.lock()
        defer { lock.release() }
        return try runLocked()
    }

    /// For a caller that holds the repository's lock.
    package mutating func runLocked() throws(BackupError) -> Outcome {
        let repository: BackupRepository = repository
        guard try !repository.names().contains(options.name) else {
            throw .conflict("there is a backup \(options.name) already in \(repository.location)")
        }
        let (known, damage) = try repository.manifests()
        if let first = damage.first { throw .damaged("\(first). Make that backup readable or delete it") }
        defer { if let heldID { source.done(heldID) } }
        let staging: Staging = try BackupError.storing { () throws(StorageError) in try repository.store.staging() }
        let (cluster, checkpoint): (ClusterID, CheckpointManifest) = try fetch(known, into: staging)
        let earlier = known.reduce(into: Set<BackupObject>()) { $0.formUnion($1.objects) }
        var manifest = BackupManifest(
            name: options.name, createdAt: options.createdAt, source: source.name ?? options.source, newByteCount: 0,
            clusterID: cluster, checkpoint: checkpoint)
        manifest.database = options.database
        manifest.newByteCount = manifest.objects.subtracting(earlier).reduce(0) { $0 + $1.byteCount }
        manifest.takenAt = source.checkpointTime ?? options.createdAt
        if options.verifies { try verify(manifest) }
        try BackupError.storing { [manifest] () throws(StorageError) in try repository.commit(manifest, from: staging) }
        return Outcome(manifest: manifest, progress: progress, resumptionCount: resumptionCount)
    }

    /// Removes damaged objects, so that the next run fetches them again instead of reusing them.
    private func verify(_ manifest: BackupManifest) throws(BackupError) {
        var damage: [String] = []
        for object in manifest.objects {
            if isInterrupted() { throw .interrupted }
            try BackupError.storing { () throws(StorageError) in
                guard let reason = try repository.mismatch(of: object) else { return }
                damage.append("\(repository.store.location(of: object.key)) is damaged: \(reason)")
                try repository.store.remove([object.key])
            }
        }
        if let first = damage.first {
            throw .damaged("\(first); \(damage.count) damaged files were removed, to be fetched again")
        }
    }

    // MARK: - Fetching

    /// Fetches until the repository has all files of one checkpoint.
    private mutating func fetch(_ known: [BackupManifest], into staging: Staging) throws(BackupError) -> (
        ClusterID, CheckpointManifest
    ) {
        var snapshot = try begin(resuming: nil)
        var beginningCount = 1
        while true {
            try check(snapshot, known)
            let plan: [Wanted] = options.database == nil ? try plan(snapshot, staging) : []
            do throws(Interruption) {
                if let database = options.database {
                    return (snapshot.clusterID, try extract(database, from: snapshot, into: staging))
                }
                try fetch(plan, of: snapshot, into: staging)
                return (snapshot.clusterID, snapshot.checkpoint)
            } catch {
                let id = snapshot.id
                switch error {
                case .failed(let failure): throw failure
                case .checkpointGone:
                    heldID = nil
                    snapshot = try begin(resuming: nil)
                case .connection(let failure): snapshot = try resume(id, after: failure)
                }
                resumptionCount += 1
                // The backup of a database starts over.
                if snapshot.id != id || options.database != nil { beginningCount += 1 }
                guard beginningCount <= Self.beginningCountMax else {
                    throw .refused(
                        options.database != nil
                            ? "the backup was interrupted \(beginningCount - 1) times: is the connection unstable, or the node's disk full?"
                            : "the node gave up \(beginningCount - 1) checkpoints before all of one was here: is its disk full?")
                }
            }
        }
    }

    /// Why a fetch ended early.
    enum Interruption: Error {
        case failed(BackupError)
        case connection(ClientError)
        case checkpointGone
    }

    private mutating func begin(resuming id: UInt64?) throws(BackupError) -> SnapshotManifest {
        do throws(ClientError) {
            let snapshot = try source.begin(resuming: id)
            heldID = snapshot.id
            return snapshot
        } catch {
            throw .node(error)
        }
    }

    /// Reconnects after a lost connection, with backoff, for up to `patience`.
    private mutating func resume(_ id: UInt64, after failure: ClientError) throws(BackupError) -> SnapshotManifest {
        guard RetryPolicy.backup.retries(failure) else { throw .node(failure) }
        let snapshot: SnapshotManifest?
        do throws(ClientError) {
            snapshot = try RetryPolicy.backup.run(for: options.patience) { () throws(ClientError) in
                if isInterrupted() { return nil }
                try source.reconnect()
                return try source.begin(resuming: id)
            }
        } catch {
            throw .node(error)
        }
        guard let snapshot else { throw .interrupted }
        heldID = snapshot.id
        return snapshot
    }

    private func check(_ snapshot: SnapshotManifest, _ known: [BackupManifest]) throws(BackupError) {
        if let reason = snapshot.checkpoint.contradiction {
            throw .node(.protocolViolation("invalid checkpoint: \(reason)"))
        }
        let isRelated = known.contains { $0.origin.isRelated(to: Origin(store: snapshot.storeUUID, cluster: snapshot.clusterID)) }
        guard known.isEmpty || isRelated else {
            throw .conflict(
                "\(repository.location) holds backups of another store (\(known[0].checkpoint.storeUUID), this is "
                    + "\(snapshot.storeUUID)): give each its own directory")
        }
    }
}
