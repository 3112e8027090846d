import NexaDocumentModel
import NexaWire

/// Merges sorted runs. Of equal records, that of the earlier run comes first, so the merge is stable.
///
/// If the buffers of all runs do not fit into memory, adjacent runs are merged into longer ones first, in as many passes as it
/// takes (Knuth, TAOCP 5.4.1). A pass needs `spillFloorByteCount` or two records, and writes a new file; the file before it is
/// freed when the pass ends, unless its owner still holds it.
package struct RunMerge {
    typealias Order = (UnsafeRawBufferPointer, UnsafeRawBufferPointer) -> Int32
    /// Counts work on so many bytes; true if the step has to pause.
    package typealias Clock = (Int) throws(DocumentError) -> Bool

    private struct Head {
        let key: AbbreviatedKey
        let record: UnsafeRawBufferPointer
        let run: Int
    }

    /// Buffers are enlarged up to this total.
    private static let bufferByteCountMax: Int = 8 << 20

    /// Below 0 if the first record comes before the second.
    private let order: Order
    /// For records of a sort, the same order.
    private let sortOrder: SortOrder?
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
    init(unprepared readers: [SpillReader], abbreviating sortOrder: SortOrder? = nil, order: @escaping Order) {
        (self.order, self.sortOrder) = (order, sortOrder)
        waiting = readers[...]
    }

    /// Prepares without a pause; only cancellation and the deadline interrupt it.
    init(_ readers: [SpillReader], order: @escaping Order) throws(DocumentError) {
        self.init(unprepared: readers, order: order)
        guard let context = readers.first?.context else { return }
        var clock = StepClock(StepBudget(nanoseconds: .max), deadline: nil)
        _ = try prepare { (byteCount) throws(DocumentError) in try clock.isTimeUp(after: byteCount, context) }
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
        Head(key: sortOrder?.abbreviate(record) ?? AbbreviatedKey(), record: record, run: run)
    }

    @inline(__always)
    private static func isAbove(_ left: Head, _ right: Head, _ order: Order) -> Bool {
        if let isBefore: Bool = left.key.isBefore(right.key) { return isBefore }
        let result = order(left.record, right.record)
        return result != 0 ? result < 0 : left.run < right.run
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
        let fittingCount = try Self.reserve(all[...], requiredCount: 1)
        if fittingCount == all.count {
            (readers, written, waiting, target, isFinal) = (all, [], [], nil, true)
        } else {
            for reader in all[..<fittingCount] { reader.unreserve() }
            if waiting.isEmpty { (waiting, written, target) = (all[...], [], nil) }
            if target == nil { target = try SpillFile(all[0].context) }
            let count = try Self.reserve(waiting, requiredCount: 2)
            readers = Array(waiting.prefix(count))
            waiting = waiting.dropFirst(count)
        }
        guard isFinal else { return }
        for reader in readers { reader.enlarge(to: Self.bufferByteCountMax / readers.count) }
    }

    /// Reserves buffers for as many of the first `runs` as possible, and returns their number.
    private static func reserve(_ runs: ArraySlice<SpillReader>, requiredCount: Int) throws(DocumentError) -> Int {
        var byteCount = 0
        for (count, reader) in runs.enumerated() {
            byteCount += reader.byteCount
            let isRequired = count < requiredCount || byteCount <= MemoryReservation.spillFloorByteCount
            guard try reader.reserve(isRequired: isRequired) else { return count }
        }
        return runs.count
    }
}
