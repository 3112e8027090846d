// A batch of writes that becomes visible and durable as one. Its bytes are the payload of the log record, so that a
// document is copied once from the caller into the batch and once from the batch into the log:
//
//     operation := [ 4 | note length varint | note ]            for readers of the log; the engine steps over it
//                  kind u8 (1 put, 2 delete, 3 range delete) | key length varint | key
//                  [ value length varint | value ]              put: the value; range delete: the end key (exclusive)
//
// Within a batch the later operation on a key wins. A range delete hides what earlier batches wrote, never a put of its
// own batch. Invariant: `bytes` is always a whole number of well-formed operations and `count` says how many.

import Glibc
import NexaSystem

/// A reusable, thread-confined list of writes that `Engine.commit` applies atomically.
package final class WriteBatch {
    /// Longest key that the engine takes.
    package static let keyByteCountMax: Int = BatchCursor.keyByteCountMax

    /// Operations in the batch.
    package private(set) var count = 0
    /// Bytes of payload so far.
    package private(set) var byteCount = 0
    /// Range deletes among the operations: the commit pipeline keeps them apart from the keys.
    private(set) var rangeDeleteCount = 0
    /// How the payloads of this batch compressed, from commit to commit.
    var compressionTrials = CompressionTrials()
    /// The most memory for the compressed form of the next commit. A payload that needs more is logged raw.
    package var compressedByteCountMax: Int = .max
    /// The committer holds no view, so the next commit may wait for readers to release flushed memtables.
    package var waitsForReaders: Bool = false
    /// The next commit fails with `conflict` unless this has found none.
    package var validation: Validation?
    /// `Engine.setFence` does not apply.
    package var passesFence: Bool = false

    /// The result of `Engine.prepare`, valid while the payload has `rawByteCount` bytes. Whatever
    /// shrinks the payload or reuses the scratch memory clears it.
    var prepared: (rawByteCount: Int, compressed: UnsafeRawBufferPointer?, hash: UInt64)?
    private var storage: UnsafeMutableRawPointer
    private var capacity: Int
    private var scratch = UnsafeMutableRawBufferPointer(start: nil, count: 0)

    /// An empty batch with room for `reserve` bytes.
    package init(reserve: Int = 1024) {
        capacity = max(reserve, 64)
        storage = malloc(capacity)
    }

    deinit {
        free(storage)
        scratch.deallocate()
    }

    /// The payload; valid until the batch changes.
    package var bytes: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: storage, count: byteCount) }

    /// Empties the batch; keeps its memory up to 2 MiB, which a bulk load uses again.
    package func removeAll() {
        count = 0
        byteCount = 0
        rangeDeleteCount = 0
        compressedByteCountMax = .max
        waitsForReaders = false
        prepared = nil
        if capacity > Self.keptByteCountMax { shrink() }
    }

    /// Frees the memory of an empty batch beyond a page.
    package func shrink() {
        precondition(byteCount == 0)
        guard capacity > 4096 else { return }
        free(storage)
        capacity = 4096
        storage = malloc(capacity)
        freeScratch()
    }

    private static let keptByteCountMax: Int = 2 << 20

    /// Frees the compressed form of a large payload after its commit.
    package func trimScratch() { if scratch.count > Self.keptByteCountMax { freeScratch() } }

    private func freeScratch() {
        prepared = nil
        scratch.deallocate()
        scratch = UnsafeMutableRawBufferPointer(start: nil, count: 0)
    }

    /// A place in a batch to which it can be truncated.
    package struct Mark {
        fileprivate let count: Int
        fileprivate let byteCount: Int
        fileprivate let rangeDeleteCount: Int
    }

    package var mark: Mark { Mark(count: count, byteCount: byteCount, rangeDeleteCount: rangeDeleteCount) }

    /// Takes back what was added since `mark`.
    package func truncate(to mark: Mark) {
        prepared = nil
        count = mark.count
        byteCount = mark.byteCount
        rangeDeleteCount = mark.rangeDeleteCount
    }

    /// Memory for the compressed form of the payload, kept between commits.
    func compressionScratch(byteCount: Int) -> UnsafeMutableRawBufferPointer {
        prepared = nil
        let byteCount: Int = min(byteCount, max(compressedByteCountMax, 4096))
        if scratch.count < byteCount {
            scratch.deallocate()
            scratch = .allocate(byteCount: max(byteCount, 4096), alignment: 16)
        }
        return UnsafeMutableRawBufferPointer(rebasing: scratch[..<byteCount])
    }

    /// Puts a note in front of the operation that is added next, which must follow: for readers of the log, see
    /// `BatchOperation.note`.
    package func note(_ bytes: UnsafeRawBufferPointer) { note(byteCount: bytes.count) { $0.copyMemory(from: bytes) } }

    /// The same for bytes that `fill` writes.
    @inline(__always)
    package func note(byteCount count: Int, fill: (UnsafeMutableRawBufferPointer) -> Void) {
        let needed = byteCount + 1 + Varint.byteCountMax + count
        if needed > capacity { grow(to: needed) }
        storage.storeBytes(of: BatchCursor.noteKind, toByteOffset: byteCount, as: UInt8.self)
        byteCount += 1
        byteCount += Varint.encode(UInt64(count), to: storage + byteCount)
        fill(UnsafeMutableRawBufferPointer(start: storage + byteCount, count: count))
        byteCount += count
    }

    /// Sets `key` to `value`.
    package func put(key: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer) {
        put(key: key, valueByteCount: value.count) { $0.copyMemory(from: value) }
    }

    /// Sets `key` to `valueByteCount` bytes that `fill` writes straight into the log payload: a document is spliced
    /// with one copy. `fill` must write every byte.
    package func put(key: UnsafeRawBufferPointer, valueByteCount: Int, fill: (UnsafeMutableRawBufferPointer) -> Void) {
        begin(.put, key: key, tailByteCount: Varint.byteCountMax + valueByteCount)
        byteCount += Varint.encode(UInt64(valueByteCount), to: storage + byteCount)
        fill(UnsafeMutableRawBufferPointer(start: storage + byteCount, count: valueByteCount))
        byteCount += valueByteCount
    }

    /// Adds a put whose key and value the caller writes completely, before the batch changes again.
    package func appendPut(
        keyByteCount: Int, valueByteCount: Int
    ) -> (key: UnsafeMutableRawPointer, value: UnsafeMutableRawPointer) {
        precondition(keyByteCount <= Self.keyByteCountMax, "key too long")
        let needed: Int = byteCount + 1 + 2 * Varint.byteCountMax + keyByteCount + valueByteCount
        if needed > capacity { grow(to: needed) }
        let start: UnsafeMutableRawPointer = storage + byteCount
        start.storeBytes(of: OpKind.put.rawValue, as: UInt8.self)
        let key: UnsafeMutableRawPointer = start + 1 + Varint.encode(UInt64(keyByteCount), to: start + 1)
        let keyEnd: UnsafeMutableRawPointer = key + keyByteCount
        let value: UnsafeMutableRawPointer = keyEnd + Varint.encode(UInt64(valueByteCount), to: keyEnd)
        byteCount = storage.distance(to: value) + valueByteCount
        count += 1
        return (key, value)
    }

    /// Removes `key`.
    package func delete(key: UnsafeRawBufferPointer) {
        begin(.delete, key: key, tailByteCount: 0)
    }

    /// Removes every key in `start ..< end` that an earlier batch wrote.
    package func deleteRange(start: UnsafeRawBufferPointer, end: UnsafeRawBufferPointer) {
        precondition(end.count <= Self.keyByteCountMax, "end key too long")
        begin(.rangeDelete, key: start, tailByteCount: Varint.byteCountMax + end.count)
        byteCount += Varint.encode(UInt64(end.count), to: storage + byteCount)
        UnsafeMutableRawBufferPointer(start: storage + byteCount, count: end.count).copyMemory(from: end)
        byteCount += end.count
        rangeDeleteCount += 1
    }

    private func begin(_ kind: OpKind, key: UnsafeRawBufferPointer, tailByteCount: Int) {
        precondition(key.count <= Self.keyByteCountMax, "key too long")
        let needed = byteCount + 1 + Varint.byteCountMax + key.count + tailByteCount
        if needed > capacity { grow(to: needed) }
        storage.storeBytes(of: kind.rawValue, toByteOffset: byteCount, as: UInt8.self)
        byteCount += 1
        byteCount += Varint.encode(UInt64(key.count), to: storage + byteCount)
        UnsafeMutableRawBufferPointer(start: storage + byteCount, count: key.count).copyMemory(from: key)
        byteCount += key.count
        count += 1
    }

    /// `realloc` remaps a large block instead of copying it, so the payload does not exist twice.
    private func grow(to needed: Int) {
        capacity = max(needed, capacity * 2)
        storage = realloc(storage, capacity)
    }
}
