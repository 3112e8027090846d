import NexaDocumentModel
import NexaWire

/// The merge of every external sort. Of equal records, that of the earlier run comes first, so the
/// merge is stable.
///
/// If the buffers of all runs do not fit in memory, adjacent runs are merged into longer ones
/// first, in as many passes as it takes (Knuth, TAOCP 5.4.1). A pass needs `requiredByteCount` or
/// two records, and writes a new file; the previous file is freed when the pass ends, unless its
/// owner still holds it.
package struct RunMerge {
    /// An enum, not a closure, so that a comparison needs no indirect call or reference counting.
    enum Order {
        /// The records are `SortRecord`s.
        case documents(SortOrder)
        /// The records begin with a 64-bit key.
        case key
    }

    /// Counts work on so many bytes; true if the step has to pause.
    package typealias Clock = (Int) throws(DocumentError) -> Bool

    private struct Head {
        let key: AbbreviatedKey
        let record: UnsafeRawBufferPointer
        let run: Int
    }

    /// Buffers are enlarged up to this total.
    private static let bufferByteCountMax: Int = 8 << 20

    private let order: Order
    /// Buffers up to this total are required memory; further ones are used if memory is plentiful.
    private let requiredByteCount: Int
    /// All runs in their order: those that this pass has written, is merging, and has not reached.
    private var written: [SpillReader] = []
    private var readers: [SpillReader] = []
    private var waiting: ArraySlice<SpillReader>
    private var target: SpillFile?
    private var isFinal: Bool = false
    /// How many of `readers` have been moved to their first record.
    private var startedCount: Int = 0
    private var heap: ContiguousArray<Head> = []

    /// Call `prepare` until it returns true.
    init(_ readers: [SpillReader], by order: Order, requiring byteCount: Int = 0) {
        self.order = order
        requiredByteCount = max(byteCount, MemoryReservation.spillFloorByteCount)
        waiting = readers[...]
    }

    /// The lowest record, valid until `next`; nil: there is none left.
    var record: UnsafeRawBufferPointer? { heap.first?.record }

    mutating func next() throws(DocumentError) {
        guard let run = heap.first?.run else { return }
        let (reader, order) = (readers[run], order)
        try reader.next()
        if let record = reader.record {
            heap[0] = head(record, of: run)
            heap.siftDown { Self.isAbove($0, $1, order) }
        } else {
            _ = heap.popTop { Self.isAbove($0, $1, order) }
        }
    }

    @inline(__always)
    private func head(_ record: UnsafeRawBufferPointer, of run: Int) -> Head {
        switch order {
        case .documents(let order): Head(key: order.abbreviate(record), record: record, run: run)
        case .key: Head(key: AbbreviatedKey(record.loadUnaligned(as: UInt64.self)), record: record, run: run)
        }
    }

    @inline(__always)
    private static func isAbove(_ left: Head, _ right: Head, _ order: Order) -> Bool {
        if let isBefore = left.key.isBefore(right.key) { return isBefore }
        let result = if case .documents(let order) = order { compare(left.record, right.record, order) } else { Int32(0) }
        return result != 0 ? result < 0 : left.run < right.run
    }

    @inline(never)
    private static func compare(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer, _ order: SortOrder) -> Int32 {
        order.compare(left, right)
    }

    // MARK: Passes

    /// Runs the passes before the final one. True: `record` is the first record. False: paused.
    mutating func prepare(_ isTimeUp: Clock) throws(DocumentError) -> Bool {
        let order = order
        while true {
            if readers.isEmpty, !isFinal { try chooseRuns() }
            while startedCount < readers.count {
                let reader = readers[startedCount]
                try reader.next()
                if let record = reader.record {
                    heap.append(head(record, of: startedCount))
                    heap.siftLastUp { Self.isAbove($0, $1, order) }
                }
                startedCount += 1
                if try isTimeUp(reader.byteCount) { return false }
            }
            guard !isFinal, let target else { return true }
            while let record {
                try target.append(record)
                try next()
                if try isTimeUp(record.count) { return false }
            }
            try target.endRun()
            written.append(SpillReader(target, target.runs[target.runs.count - 1]))
            (readers, startedCount) = ([], 0)
        }
    }

    private mutating func chooseRuns() throws(DocumentError) {
        let all = written + waiting
        // The final merge requires one record only, because the operators after it need memory too.
        let fittingCount = try reserve(all[...], requiredCount: 1)
        if fittingCount == all.count {
            (readers, written, waiting, target, isFinal) = (all, [], [], nil, true)
        } else {
            for reader in all[..<fittingCount] { reader.unreserve() }
            if waiting.isEmpty { (waiting, written, target) = (all[...], [], nil) }
            if target == nil { target = try SpillFile(all[0].context) }
            let count = try reserve(waiting, requiredCount: 2)
            readers = Array(waiting.prefix(count))
            waiting = waiting.dropFirst(count)
        }
        guard isFinal else { return }
        for reader in readers { reader.enlarge(to: Self.bufferByteCountMax / readers.count) }
    }

    /// Reserves buffers for as many of the first `runs` as possible, and returns their number.
    private func reserve(_ runs: ArraySlice<SpillReader>, requiredCount: Int) throws(DocumentError) -> Int {
        var byteCount = 0
        for (count, reader) in runs.enumerated() {
            byteCount += reader.byteCount
            let isRequired = count < requiredCount || byteCount <= requiredByteCount
            guard try reader.reserve(isRequired: isRequired) else { return count }
        }
        return runs.count
    }
}
