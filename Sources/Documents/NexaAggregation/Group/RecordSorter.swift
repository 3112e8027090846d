import NexaDocumentModel
import NexaWire

/// A stable external merge sort of records by a 64-bit key, with a single merge pass.
///
///     run = entry ...        entry = [u64 key][u64 byte count][record]
///
/// The buffer has a page for each run so far, and the merge needs as much, so the buffer grows with the square root of the data:
/// 23 MiB for 16 GiB. The merge keeps only the key of each run's next record, which makes that independent of the records' sizes.
final class RecordSorter {
    private struct Head: BitwiseCopyable {
        let key: UInt64
        /// While records are added, the offset of the entry in `buffer`. While they are merged, the number of the run.
        let index: Int

        @inline(__always)
        static func isBefore(_ left: Head, _ right: Head) -> Bool { (left.key, left.index) < (right.key, right.index) }
    }

    /// The unread entries of a run: `buffered` of `buffer`, then `stored` of the file.
    private struct Run {
        var stored: Range<Int>
        var buffered: Range<Int> = 0..<0
    }

    private static let headerByteCount: Int = 16
    private static let pageByteCount: Int = 16 << 10
    /// Larger reads would save little.
    private static let windowByteCountMax: Int = 64 << 10

    private let work: WorkClock
    private let byteCountMax: Int
    private var memory: MemoryReservation
    private var buffer = UnsafeMutableRawBufferPointer(start: nil, count: 0)
    private var usedByteCount: Int = 0
    private var heads: ContiguousArray<Head> = []
    private var file: SpillStore?
    private var runs: [Run] = []
    /// Each run's share of `buffer`; 0: the merge has not begun.
    private var windowByteCount: Int = 0
    /// The run of the record that `next` returned last.
    private var current: Int?
    /// The current record if it is larger than a window.
    private let large: RowBuffer

    init(for subject: StaticString, byteCountMax: Int, _ work: WorkClock) {
        self.work = work
        self.byteCountMax = byteCountMax
        memory = MemoryReservation(work.context, for: subject)
        large = RowBuffer(work.context, for: subject)
    }

    deinit { buffer.deallocate() }

    func add(_ record: UnsafeRawBufferPointer, key: UInt64) throws(DocumentError) {
        let count = Self.headerByteCount + record.count
        if usedByteCount + count > buffer.count || heads.count == heads.capacity {
            try writeRun()
            try resizeBuffer()
        }
        let header = (key, record.count)
        guard count <= buffer.count else {
            let start = try store().byteCount
            try withUnsafeBytes(of: header) { header throws(DocumentError) in try file!.append(header) }
            try file!.append(record)
            return runs.append(Run(stored: start..<start + count))
        }
        heads.append(Head(key: key, index: usedByteCount))
        withUnsafeBytes(of: header) { UnsafeMutableRawBufferPointer(rebasing: buffer[usedByteCount...]).copyMemory(from: $0) }
        UnsafeMutableRawBufferPointer(rebasing: buffer[(usedByteCount + Self.headerByteCount)...]).copyMemory(from: record)
        usedByteCount += count
    }

    private func store() throws(DocumentError) -> SpillStore {
        if file == nil { file = try SpillStore(work.context) }
        return file!
    }

    /// The buffer has to be empty.
    private func resizeBuffer() throws(DocumentError) {
        let count = max(min(MemoryReservation.spillFloorByteCount, byteCountMax), (runs.count / 4 + 1) * 4 * Self.pageByteCount)
        guard count > buffer.count else { return }
        // The heads, and the scratch memory of their sort.
        try memory.grow(to: count + count / 2 + count / 4)
        buffer.deallocate()
        buffer = .allocate(byteCount: count, alignment: 16)
        heads = []
        heads.reserveCapacity(count / 2 / MemoryLayout<Head>.stride)
    }

    private func header(at offset: Int) -> (key: UInt64, byteCount: Int) {
        (
            buffer.loadUnaligned(fromByteOffset: offset, as: UInt64.self),
            buffer.loadUnaligned(fromByteOffset: offset + 8, as: Int.self)
        )
    }

    private func writeRun() throws(DocumentError) {
        guard !heads.isEmpty else { return }
        let file = try store()
        let start = file.byteCount
        heads.sort { Head.isBefore($0, $1) }
        for head in heads {
            let end = head.index + Self.headerByteCount + header(at: head.index).byteCount
            try file.append(UnsafeRawBufferPointer(rebasing: buffer[head.index..<end]))
        }
        runs.append(Run(stored: start..<file.byteCount))
        heads.removeAll(keepingCapacity: true)
        usedByteCount = 0
        try work.look()
    }

    // MARK: Merging

    /// The next record in order, valid until the next call. No record can be added afterwards.
    func next() throws(DocumentError) -> (key: UInt64, record: UnsafeRawBufferPointer)? {
        if windowByteCount == 0 {
            if heads.isEmpty, runs.isEmpty { return nil }
            try beginMerge()
        }
        if let run = current {
            large.release()
            if let head = try head(of: run) {
                heads[0] = head
                heads.siftDown { Head.isBefore($0, $1) }
            } else {
                _ = heads.popTop { Head.isBefore($0, $1) }
            }
        }
        current = heads.first?.index
        guard let run = current else { return nil }
        let count = header(at: runs[run].buffered.lowerBound).byteCount
        runs[run].buffered = runs[run].buffered.dropFirst(Self.headerByteCount)
        return (heads[0].key, try read(count, of: run))
    }

    private func beginMerge() throws(DocumentError) {
        try writeRun()
        try resizeBuffer()
        try file!.finish()
        // The memory of the heads goes to the windows, since each refill may be a read from the disk.
        heads = []
        let ample = runs.count * min(Self.windowByteCountMax, byteCountMax)
        let count = memory.tryGrow(to: ample) ? ample : memory.byteCount
        buffer.deallocate()
        buffer = .allocate(byteCount: count, alignment: 16)
        memory.shrink(to: count)
        windowByteCount = count / runs.count
        for run in runs.indices {
            try work.note(windowByteCount)
            if let head = try head(of: run) { heads.append(head) }
        }
        heads.makeHeap { Head.isBefore($0, $1) }
    }

    private func head(of run: Int) throws(DocumentError) -> Head? {
        if runs[run].buffered.count < Self.headerByteCount { try refill(run) }
        return runs[run].buffered.isEmpty ? nil : Head(key: header(at: runs[run].buffered.lowerBound).key, index: run)
    }

    private func read(_ count: Int, of run: Int) throws(DocumentError) -> UnsafeRawBufferPointer {
        guard count <= windowByteCount else {
            let start = runs[run].stored.lowerBound - runs[run].buffered.count
            try file!.read(start..<start + count, into: large)
            runs[run] = Run(stored: start + count..<runs[run].stored.upperBound)
            return large.bytes
        }
        if runs[run].buffered.count < count { try refill(run) }
        let buffered = runs[run].buffered
        runs[run].buffered = buffered.dropFirst(count)
        return UnsafeRawBufferPointer(rebasing: buffer[buffered.prefix(count)])
    }

    /// Fills the run's window from its first unread byte on.
    private func refill(_ run: Int) throws(DocumentError) {
        let unread = runs[run].stored.lowerBound - runs[run].buffered.count..<runs[run].stored.upperBound
        let window = run * windowByteCount..<run * windowByteCount + min(windowByteCount, unread.count)
        try file!.read(into: UnsafeMutableRawBufferPointer(rebasing: buffer[window]), at: unread.lowerBound)
        runs[run] = Run(stored: unread.dropFirst(window.count), buffered: window)
    }
}
