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
        let lsn: LSN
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
                offset: keys.append(view.key), lsn: view.lsn, keyByteCount: Int32(view.key.count),
                byteCount: Int32(clamping: view.bytes.count)))
        var place: Int = heap.count - 1
        while place > 0, isBefore(place, (place - 1) / 2) {
            heap.swapAt(place, (place - 1) / 2)
            place = (place - 1) / 2
        }
    }

    func finish() { isFinished = true }

    /// False: no match is left.
    func moveNext(to found: FoundKeys, in collection: Collection) -> Bool {
        guard let first: Match = heap.first else { return false }
        found.append(key: key(first), in: collection, lsn: first.lsn, byteCount: Int(first.byteCount))
        heap.swapAt(0, heap.count - 1)
        heap.removeLast()
        var place: Int = 0
        while 2 * place + 1 < heap.count {
            var child: Int = 2 * place + 1
            if child + 1 < heap.count, isBefore(child + 1, child) { child += 1 }
            guard isBefore(child, place) else { break }
            heap.swapAt(place, child)
            place = child
        }
        return true
    }

    private func key(_ match: Match) -> UnsafeRawBufferPointer { keys.bytes(at: match.offset, count: Int(match.keyByteCount)) }

    private func isBefore(_ left: Int, _ right: Int) -> Bool { isBelow(key(heap[left]), key(heap[right])) }
}
