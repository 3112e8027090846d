import CSupport
import NexaBackup
import NexaBlockingClient
import NexaCluster
import NexaCommands
import NexaReplication
import NexaStorage
import NexaSystem
import NexaWire

/// The checkpoints of this process's own node.
final class LocalSource: CheckpointSource {
    private static let holder: String = "scheduled backup"
    private static let commitNanoseconds: UInt64 = 30_000_000_000

    private let state: SharedState
    private var requests: [SnapshotGet] = []
    private(set) var checkpointTime: Int64?

    init(_ state: SharedState) { self.state = state }

    func begin(resuming id: UInt64?) throws(ClientError) -> SnapshotManifest {
        requests = []
        if let id { done(id) }
        let held: HeldCheckpoints.Held
        do throws(StorageError) {
            held = try state.node.checkpoints.make(.backup, for: [Self.holder])
        } catch {
            throw Self.failure(error.description)
        }
        checkpointTime = state.now
        // A write that is rolled back would put the backup on no archived timeline. A rollback
        // restarts the node's engine, and this service with it.
        let lsn: LSN = held.checkpoint.manifest.point.lsn
        for _ in 0..<Self.commitNanoseconds / 10_000_000 where state.committed < lsn { state.wait(nanoseconds: 10_000_000) }
        let cluster: ClusterID = state.node.replicationState.status?.clusterID ?? .none
        guard state.committed >= lsn, let manifest = SnapshotManifest(held.checkpoint.manifest, id: held.id, clusterID: cluster)
        else {
            done(held.id)
            throw Self.failure(state.committed < lsn ? "LSN \(lsn) is not committed" : "the store has too many files")
        }
        return manifest
    }

    func ask(_ get: SnapshotGet) { requests.append(get) }

    func next() throws(ClientError) -> CheckpointPiece? {
        let get: SnapshotGet = requests.removeFirst()
        do throws(StorageError) {
            guard let chunk = try state.node.checkpoints.read(get) else { return nil }
            let checksum: UInt64 = chunk.bytes.withUnsafeBytes { nexa_xxh3($0.baseAddress, $0.count, 0) }
            return CheckpointPiece(
                header: ChunkHeader(id: get.id, file: get.file, offset: get.offset, isEnd: chunk.isEnd, checksum: checksum),
                bytes: chunk.bytes)
        } catch {
            throw Self.failure(error.description)
        }
    }

    func done(_ id: UInt64) { state.node.checkpoints.release(id, by: nil) }
    func reconnect() {}

    private static func failure(_ reason: String) -> ClientError {
        .refused(Refusal(payload: ["code": "STORAGE_FAILED", "error": .string(reason)]))
    }
}
