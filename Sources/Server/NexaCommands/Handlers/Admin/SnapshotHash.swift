import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaStorage
import NexaSystem
import NexaWire

/// SNAPSHOT_HASH for `nexadb backup drill`: the hash of each key space at the visible LSN. It has
/// no time limit, and holds a snapshot until it ends.
package final class SnapshotHash {
    private let walk: ContentWalk
    private var hashes: [MessagePackValue] = []

    init(_ engine: Engine) { walk = ContentWalk(engine, at: engine.makeSnapshot()) }

    var entryCount: Int { Int(walk.entryCount) }

    func step(_ executor: Executor, _ call: Call, _ session: Session, _ output: OutputBytes) throws(DocumentError)
        -> LongWork.Step
    {
        do throws(StorageError) {
            for part in try walk.step(entryCountMax: 8_192, byteCountMax: 2 << 20) {
                hashes.append([.uint(UInt64(part.id)), .string(part.hash.description)])
            }
        } catch {
            throw DocumentError(error)
        }
        guard walk.isDone else { return .paused }
        let epoch: Epoch = EpochHistory(executor.engine.epochHistory)?.epoch(at: walk.lsn) ?? 0
        let mark: FrameMark = executor.begin(.success, call, lsn: walk.lsn, output)
        let response: MessagePackValue = ["lsn": .uint(walk.lsn), "epoch": .uint(epoch), "hashes": .array(hashes)]
        response.encode(into: output)
        executor.end(mark, session, output)
        return .responded(hold: walk.lsn)
    }
}
