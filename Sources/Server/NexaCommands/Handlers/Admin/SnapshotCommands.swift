import Logging
import NIOCore
import NexaCluster
import NexaDocumentModel
import NexaReplication
import NexaResources
import NexaStorage
import NexaSystem
import NexaWire

/// SNAPSHOT_BEGIN, SNAPSHOT_GET and SNAPSHOT_DONE for `nexadb backup`: a checkpoint of this node in
/// chunks, with the messages that followers use (docs/internals/replication.md). They run in the
/// work pool, on any node.
struct SnapshotCommands {
    let checkpoints: HeldCheckpoints
    let replicationState: ReplicationState
    let logger: Logger

    /// `notFound` writes the response for a checkpoint or file that does not exist.
    func run(_ call: Call, _ payload: Bytes, _ output: OutputBytes, notFound: () -> Void) throws(DocumentError) -> Outcome {
        let message: ReplicationMessage
        do throws(MessageError) {
            message = try ReplicationMessage(call.type, decoding: payload)
        } catch {
            throw DocumentError(error.wireError)
        }
        switch message {
        case .snapshotBegin(let begin):
            let mark = output.beginFrame(.snapshotManifest, requestID: call.requestID)
            try manifest(begin).encode(into: output)
            output.endFrame(mark)
        case .snapshotGet(let get):
            guard let piece = try readPiece(get) else {
                notFound()
                break
            }
            piece.writeFrame(for: get, requestID: call.requestID, into: output)
        case .snapshotDone(let done):
            checkpoints.release(done.id, by: nil)
            let mark = output.beginFrame(.success, requestID: call.requestID)
            output.writeMapHeader(0)
            output.endFrame(mark)
        default: throw DocumentError.unknownType(call.type.rawValue)
        }
        return .responded(hold: 0, commitCount: 0)
    }

    /// A new checkpoint has every write that was acknowledged before it was asked for; one that is asked for again is the same.
    private func manifest(_ begin: SnapshotBegin) throws(DocumentError) -> MessagePackValue {
        let known = checkpoints.join(begin.slot) { $0.purpose == .backup && $0.id == begin.resume }
        let held: HeldCheckpoints.Held
        if let known {
            held = known
        } else {
            do throws(StorageError) {
                held = try checkpoints.make(.backup, for: [begin.slot])
            } catch {
                throw DocumentError(error)
            }
            logger.notice(
                "checkpoint for a backup", metadata: ["lsn": "\(held.checkpoint.manifest.point.lsn)", "for": "\(begin.slot)"])
        }
        let cluster = replicationState.status?.clusterID ?? .none
        guard let manifest = SnapshotManifest(held.checkpoint.manifest, id: held.id, clusterID: cluster) else {
            checkpoints.release(held.id, by: nil)
            throw DocumentError(.tooLarge, "The store has more than \(SnapshotManifest.fileCountMax) files")
        }
        return manifest.value
    }

    private func readPiece(_ get: SnapshotGet) throws(DocumentError) -> HeldCheckpoints.Chunk? {
        do throws(StorageError) {
            return try checkpoints.read(get)
        } catch {
            throw DocumentError(error)
        }
    }
}
