import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTable

/// Takes the keys of matches in any order and returns them in key order. It is a binary heap, so no
/// call takes more than logarithmic time.
final class SortedKeys {
    private struct Match {
        let offset: Int
        let revision: Revision
        let keyByteCount: Int32
        let byteCount: Int32
    }

    private let start: [UInt8]
    private var keys = ByteArena()
    private var heap: ContiguousArray<Match> = []
    private var memory: MemoryReservation?
    /// A key was dropped for lack of memory: the caller has to scan the collection in key order instead.
    private(set) var isFull: Bool = false
    private(set) var isFinished: Bool = false

    init(behind start: [UInt8]) { self.start = start }

    func add(_ view: DocumentView, _ context: WorkContext) {
        guard start.withUnsafeBytes({ isBelow($0, view.key) }) else { return }
        if memory == nil { memory = MemoryReservation(context, for: "The list of matches") }
        // The heap exists twice while it doubles.
        guard memory!.tryGrow(to: keys.byteCount + view.key.count + 2 * (heap.count + 1) * MemoryLayout<Match>.stride) else {
            isFull = true
            return
        }
        heap.append(
            Match(
                offset: keys.append(view.key), revision: view.revision, keyByteCount: Int32(view.key.count),
                byteCount: Int32(clamping: view.bytes.count)))
        heap.siftLastUp { isBelow(key($0), key($1)) }
    }

    func finish() { isFinished = true }

    /// False: no match is left.
    func moveNext(to found: FoundKeys, in collection: Collection) -> Bool {
        guard let first = heap.popTop(isAbove: { isBelow(key($0), key($1)) }) else { return false }
        found.append(key: key(first), in: collection, revision: first.revision, byteCount: Int(first.byteCount))
        return true
    }

    private func key(_ match: Match) -> UnsafeRawBufferPointer { keys.bytes(at: match.offset, count: Int(match.keyByteCount)) }
}
