import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaStorage
import NexaSystem
import NexaWire

/// SNAPSHOT_HASH for `nexadb backup drill`: the hash of each key space at the visible LSN. It has
/// no time limit, and holds a snapshot until it ends.
final class SnapshotHash: LongOperation {
    private let walk: ContentWalk
    private var hashes: [MessagePackValue] = []

    init(_ store: DocumentStore) {
        walk = ContentWalk(store.engine, store.catalog.accessMethods, at: store.engine.makeSnapshot())
    }

    func report(to status: inout RunningOperation.Status) { status.examinedCount = Int(walk.entryCount) }

    func step(_ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        do throws(StorageError) {
            for part in try walk.step(entryCountMax: 8_192, byteCountMax: 2 << 20) {
                hashes.append([.uint(UInt64(part.id)), .string(part.hash.description)])
            }
        } catch {
            throw DocumentError(error)
        }
        guard walk.isDone else { return .paused }
        let epoch = EpochHistory(slice.executor.engine.epochHistory)?.epoch(at: walk.lsn) ?? 0
        return slice.respond(
            [.init("lsn", .uint(walk.lsn)), .init("epoch", .uint(epoch)), .init("hashes", .array(hashes))], at: walk.lsn)
    }
}
