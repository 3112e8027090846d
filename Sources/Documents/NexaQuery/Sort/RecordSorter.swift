import CSupport
import NexaDocumentModel
import NexaWire

/// A stable external sort of records by a 64-bit key, for operators that are already spilling.
///
///     add ─► buffer ─ sort ─► runs of [u64 key][record] in a `SpillFile` ─► `RunMerge` ─► next
///
/// Unlike `ExternalSort` it keeps no runs in memory, which its owner needs for a hash table. The
/// buffer has a page for each run so far, so it grows with the square root of the data: 23 MiB for
/// 16 GiB. The merge inherits that memory, and needs one pass unless records exceed a page.
package final class RecordSorter {
    private struct Entry {
        let key: UInt64
        /// The record's bytes in `buffer`.
        let range: Range<Int32>
    }

    private static let pageByteCount = 16 << 10

    private var memory: MemoryReservation
    private var buffer = UnsafeMutableRawBufferPointer(start: nil, count: 0)
    private var entries: ContiguousArray<Entry> = []
    private var file: SpillFile?
    private var merge: RunMerge?
    /// Whether `next` has returned the merge's current record.
    private var isConsumed = false

    package init(for subject: StaticString, _ context: WorkContext) {
        memory = MemoryReservation(context, for: subject)
    }

    deinit { buffer.deallocate() }

    package func add(_ record: UnsafeRawBufferPointer, key: UInt64) throws(DocumentError) {
        var start = Int(entries.last?.range.upperBound ?? 0)
        if start + record.count > buffer.count || entries.count == entryCountMax {
            try writeRun()
            try growBuffer()
            start = 0
        }
        guard record.count <= buffer.count else {
            try file!.append(record, key: key)
            return try file!.endRun()
        }
        if entries.count == entries.capacity {
            let count = min(max(64, 2 * entries.count), entryCountMax)
            try reserve(bufferByteCount: buffer.count, entryCount: count)
            entries.reserveCapacity(count)
        }
        entries.append(Entry(key: key, range: Int32(start)..<Int32(start + record.count)))
        UnsafeMutableRawBufferPointer(rebasing: buffer[start...]).copyMemory(from: record)
    }

    private func growBuffer() throws(DocumentError) {
        // Reads of single pages from the disk would take longer than all other work.
        if file == nil { file = try SpillFile(memory.context, isCached: true) }
        let count = (file!.runs.count / 4 + 1) * 4 * Self.pageByteCount
        guard count > buffer.count else { return }
        try reserve(bufferByteCount: count, entryCount: entries.capacity)
        buffer.deallocate()
        buffer = .allocate(byteCount: count, alignment: 16)
    }

    private var entryCountMax: Int { buffer.count / 2 / MemoryLayout<Entry>.stride }

    /// Sorting the entries takes half their size in scratch memory.
    private func reserve(bufferByteCount: Int, entryCount: Int) throws(DocumentError) {
        try memory.grow(to: bufferByteCount + entryCount * MemoryLayout<Entry>.stride * 3 / 2)
    }

    private func writeRun() throws(DocumentError) {
        guard let file, !entries.isEmpty else { return }
        entries.sort { $0.key < $1.key }
        for (index, entry) in entries.enumerated() {
            let ahead = entries[min(index + 4, entries.count - 1)].range
            nexa_codes_prefetch(buffer.baseAddress! + Int(ahead.lowerBound), min(ahead.count + 64, 512))
            let record = buffer[Int(entry.range.lowerBound)..<Int(entry.range.upperBound)]
            try file.append(UnsafeRawBufferPointer(rebasing: record), key: entry.key)
        }
        try file.endRun()
        entries.removeAll(keepingCapacity: true)
        try memory.context.check()
    }

    /// Ends the input. The records can be read once it has returned true. False: paused.
    package func finish(_ isTimeUp: RunMerge.Clock) throws(DocumentError) -> Bool {
        try writeRun()
        if let readers = file.take()?.makeReaders(byteCountMin: Self.pageByteCount) {
            merge = RunMerge(readers, by: .key, requiring: memory.byteCount)
            buffer.deallocate()
            (buffer, entries) = (UnsafeMutableRawBufferPointer(start: nil, count: 0), [])
            memory.shrink()
        }
        return try merge?.prepare(isTimeUp) ?? true
    }

    /// The next record in order, valid until the next call.
    package func next() throws(DocumentError) -> (key: UInt64, record: UnsafeRawBufferPointer)? {
        if isConsumed { try merge?.next() }
        isConsumed = true
        return merge?.record.map { ($0.loadUnaligned(as: UInt64.self), UnsafeRawBufferPointer(rebasing: $0[8...])) }
    }
}
