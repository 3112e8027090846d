// The snapshot chunks that one follower has requested. They are read one at a time, and only while
// few bytes wait to be sent.
//
//     enqueue ─► waiting ─(next)─► reading ─(didRead)─► in flight ─(didSend)─► done
//
// At most `SnapshotGet.outstandingMax` chunks are in these three states. A follower requests a
// chunk when one has arrived, so one that obeys the protocol never exceeds the limit.

import NexaReplication

package struct ChunkQueue {
    /// No chunk is read while this many bytes are in flight.
    package static let inFlightByteCountMax = 4 << 20

    private var waiting: [SnapshotGet] = []
    private var isReading = false
    private var inFlight = (count: 0, byteCount: 0)

    package init() {}

    /// Returns false if the follower has too many outstanding requests.
    package mutating func enqueue(_ get: SnapshotGet) -> Bool {
        guard waiting.count + (isReading ? 1 : 0) + inFlight.count < SnapshotGet.outstandingMax else { return false }
        waiting.append(get)
        return true
    }

    /// Returns the chunk to read now. Call `didRead` when it has been read.
    package mutating func next() -> SnapshotGet? {
        guard !isReading, !waiting.isEmpty, inFlight.byteCount < Self.inFlightByteCountMax else { return nil }
        isReading = true
        return waiting.removeFirst()
    }

    package mutating func didRead(byteCount: Int) {
        isReading = false
        inFlight.count += 1
        inFlight.byteCount += byteCount
    }

    package mutating func didSend(byteCount: Int) {
        inFlight.count -= 1
        inFlight.byteCount -= byteCount
    }
}
