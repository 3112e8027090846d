/// The tail of the WAL in memory, read once for all subscriptions that keep up, which thus need no
/// file or reads of their own. A subscription that falls behind the window reads the files
/// (`ChangeSubscription.readFiles`) until it catches up.
///
///     WAL      ... | a b c d e f g h i |            chunks: [a b c] [d e f g] [h i]
///           behind │    the window     │ ahead      bounded: the oldest chunks are evicted
///
/// Chunks are immutable and shared; their list is guarded by the feed's lock.

import NexaDocuments
import NexaSystem
import NexaWire

/// Consecutive decompressed records. `@unchecked Sendable`: written by one thread, then read-only.
package final class ChangeChunk: @unchecked Sendable {
    package private(set) var firstLSN: LSN = 0
    package private(set) var lastLSN: LSN = 0
    private let bytes = OutputBytes(capacity: 4 << 10)
    private static let headerByteCount = 37

    package init() {}

    package var byteCount: Int { bytes.capacityByteCount }
    package var isEmpty: Bool { lastLSN == 0 }

    /// Appends the next record. Only before the chunk is shared.
    package func append(_ record: ChangeRecord) {
        precondition(isEmpty || record.position.lsn == lastLSN + 1, "records follow each other")
        if isEmpty { firstLSN = record.position.lsn }
        lastLSN = record.position.lsn
        bytes.reserve(Self.headerByteCount + record.payload.count)
        bytes.appendBE(record.position.lsn)
        bytes.appendBE(record.position.epoch)
        bytes.appendBE(record.chainInFront)
        bytes.appendBE(record.chainBehind)
        bytes.appendBE(UInt32(record.payload.count))
        bytes.appendU8(record.isCatalog ? 1 : 0)
        bytes.append(record.payload)
    }

    /// Calls `body` with the records from `lsn` on until it returns false.
    package func forEach(from lsn: LSN, _ body: (ChangeRecord) -> Bool) {
        let all = bytes.bytes
        var offset = 0
        while offset < all.count {
            let base = all.baseAddress! + offset
            let count = Int(ByteOrder.loadBE(base, at: 32, as: UInt32.self))
            let start = offset + Self.headerByteCount
            offset = start + count
            let position = LogPosition(epoch: ByteOrder.loadBE(base, at: 8), lsn: ByteOrder.loadBE(base))
            guard position.lsn >= lsn else { continue }
            let record = ChangeRecord(
                position: position, isCatalog: all[start - 1] == 1, chainInFront: ByteOrder.loadBE(base, at: 16),
                chainBehind: ByteOrder.loadBE(base, at: 24), payload: UnsafeRawBufferPointer(rebasing: all[start..<offset]))
            guard body(record) else { return }
        }
    }
}

package struct ChangeWindow {
    /// The size limit of the window, not counting the newest chunk.
    package static let byteCountMax = 4 << 20

    package enum Look {
        /// The chunks from the requested record on.
        case chunks([ChangeChunk])
        /// Not read yet.
        case ahead
        /// Not in the window any more, or never was.
        case behind
    }

    private var chunks: [ChangeChunk] = []
    /// The record that is read next.
    package private(set) var nextLSN: LSN = 1
    private var byteCount = 0

    package init() {}

    private var firstLSN: LSN { chunks.first?.firstLSN ?? nextLSN }

    package func look(_ lsn: LSN) -> Look {
        if lsn >= nextLSN { return .ahead }
        if lsn < firstLSN { return .behind }
        return .chunks(Array(chunks.drop { $0.lastLSN < lsn }))
    }

    /// Empties the window; `lsn` is the next record to be read.
    package mutating func restart(at lsn: LSN) {
        chunks.removeAll()
        byteCount = 0
        nextLSN = lsn
    }

    package mutating func append(_ chunk: ChangeChunk) {
        precondition(chunk.firstLSN == nextLSN, "chunks follow each other")
        chunks.append(chunk)
        byteCount += chunk.byteCount
        nextLSN = chunk.lastLSN + 1
        while byteCount > Self.byteCountMax, chunks.count > 1 { byteCount -= chunks.removeFirst().byteCount }
    }
}
