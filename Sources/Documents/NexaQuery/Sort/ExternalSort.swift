import NexaDocumentModel
import NexaStorage
import NexaWire

/// Sorts documents within the request's work memory: an external merge sort, for QUERY and `$sort`.
///
///     offer ─► block ─ sort ─► runs in memory ─┬─ merge ─► result
///                ▲                             ├─ merge ─► runs on disk ─ merge ─► result     (memory is short)
///                └──── the first `capacity` ───┘                                              (twice as many are held)
///
/// A block is small enough to be sorted within the processor's cache and without a pause.
/// Everything else is a merge, which can pause after any record, and no buffer is ever reallocated
/// at more than a block's size. With a `capacity`, the last record of a merge becomes the cutoff,
/// and later documents that sort after it are not copied.
///
/// After `mustWait`, the call that threw may be repeated. Confined to one thread at a time.
package final class ExternalSort {
    private enum Phase {
        case collecting
        /// The runs in memory are merged and truncated to `capacity`, into memory or to disk.
        case pruning, spilling
        case preparing, sorted
    }

    private static let blockByteCountMax: Int = 128 << 10
    /// A run's reader and its entries in the lists of a merge.
    private static let runOverheadByteCount: Int = 256
    /// Fewer records are not worth pruning.
    private static let pruneCountMin: Int = 32

    private let keys: [SortSpec.Key]
    private let paths: KeyFields
    private let order: SortOrder
    /// The computed fields among the keys.
    private let computed: ComputedFields
    private let capacity: Int
    private let byteCountMax: Int
    private let blockByteCount: Int
    private var memory: MemoryReservation
    /// Only documents between these two are kept.
    private let start: SortBound?
    package var cutoff: SortBound?
    /// The sort values of the document that is offered, and the bytes of its `_rev`.
    private let values: UnsafeMutableBufferPointer<SortValue>
    private let revision: UnsafeMutableRawPointer

    private var block = ByteArena(capacity: 4096)
    private var places: ContiguousArray<(key: AbbreviatedKey, range: Range<Int32>)> = []
    private var runs: [SpillReader] = []
    private var runByteCount: Int = 0
    /// Records in `block` and `runs`.
    private var heldCount: Int = 0
    private var file: SpillFile?
    private var phase = Phase.collecting
    private var isInputOver: Bool = false
    private var merge: RunMerge?
    /// Records taken from `merge`.
    private var mergedCount: Int = 0

    /// `capacity`: the most documents that are needed. `byteCountMax`: it spills above this even if
    /// memory is plentiful.
    package init(
        _ spec: SortSpec, computing available: ComputedFields = [], behind start: PagePosition? = nil, capacity: Int,
        byteCountMax: Int = .max, _ context: WorkContext
    ) {
        keys = spec.keys
        paths = KeyFields(spec.keys.map { ($0, spec.collation) })
        order = SortOrder(spec)
        computed = spec.computedFields.intersection(available)
        self.start = start.map { SortBound($0) }
        self.capacity = capacity
        self.byteCountMax = byteCountMax
        blockByteCount = min(Self.blockByteCountMax, byteCountMax / 4)
        memory = MemoryReservation(context, for: "The sort")
        values = .allocate(capacity: spec.keys.count)
        values.initialize(repeating: .missing)
        revision = .allocate(byteCount: SortRecord.revisionByteCount, alignment: 1)
    }

    deinit {
        values.deallocate()
        revision.deallocate()
    }

    /// `resume` has work to do.
    package var isPending: Bool { phase != .collecting && phase != .sorted }

    // MARK: Collecting

    /// Adds a document. Pending work is done first, without a pause; call `resume` instead where a
    /// step can pause.
    package func offer(_ document: DocumentView) throws(DocumentError) {
        guard capacity > 0 else { return }
        if isPending { try complete() }
        guard admits(document) else { return }
        if let start, order.compare(values, key: document.key, start) <= 0 { return }
        let byteCount = SortRecord.byteCount(document, valueCount: order.valueCount)
        let needed = runByteCount + Self.footprint(ofBlock: block.byteCount + min(byteCount, blockByteCount)) + byteCount
        let isShort = !memory.tryGrow(to: needed)
        if isShort { try memory.grow(to: needed) }
        let runCount = runs.count
        add(byteCount: byteCount) { [values, revision] in SortRecord.write(document, values, revision: revision, to: $0) }
        let isPrunable = heldCount / 2 >= capacity
        guard isShort || runs.count > runCount || (isPrunable && heldCount >= Self.pruneCountMin) else { return }
        if !isShort, runs.isEmpty, block.byteCount <= blockByteCount / 4 { return pruneBlock() }
        // Pruning copies the records that it keeps. The next block is reserved now, while spilling
        // is still an alternative.
        let held = runByteCount + block.byteCount
        let wanted = (isPrunable ? 2 * held : held) + Self.footprint(ofBlock: min(2 * held, blockByteCount))
        if held <= byteCountMax, held < MemoryReservation.spillFloorByteCount || (!isShort && memory.tryGrow(to: wanted)) {
            if isPrunable { begin(.pruning) }
        } else {
            begin(.spilling)
        }
    }

    /// False if the document sorts after the cutoff.
    @inline(__always)
    package func admits(_ document: DocumentView) -> Bool {
        // The first value decides for most documents.
        let first: Int = min(1, order.valueCount)
        findValues(document, 0..<first)
        if first > 0, let bound = cutoff?.values[0], order.compare(values[0], bound, at: 0) > 0 { return false }
        findValues(document, first..<order.valueCount)
        return cutoff.map { order.compare(values, key: document.key, $0) <= 0 } ?? true
    }

    package var threshold: SortThreshold? { cutoff.map { SortThreshold(order: order, bound: $0) } }

    /// A copy of the cutoff for another thread; nil if there is none, or it is large.
    package func copyCutoff() -> SortBound? {
        guard let cutoff, SortBound.byteCount(Array(cutoff.values), key: cutoff.key) <= 4096 else { return nil }
        return SortBound(Array(cutoff.values), key: cutoff.key)
    }

    /// Where the document belongs in the order.
    func position(of document: DocumentView) -> SortBound {
        findValues(document, 0..<order.valueCount)
        return SortBound(Array(values), key: document.key)
    }

    private func findValues(_ document: DocumentView, _ indexes: Range<Int>) {
        for index in indexes {
            values[index] = paths.sortValue(index, in: document.bytes)
            guard !computed.isEmpty, case .missing = values[index] else { continue }
            let field = ComputedFields(path: keys[index].path.text).intersection(computed)
            if field == .revision {
                SortRecord.writeRevision(document.revision, to: revision)
                values[index] = .value(UnsafeRawBufferPointer(start: revision, count: SortRecord.revisionByteCount))
            }
        }
    }

    /// The arena with its spare capacity, its sorted copy, and the places with the buffer of their
    /// sort.
    private static func footprint(ofBlock byteCount: Int) -> Int { 4 * byteCount }

    /// A large record is a run of its own, which saves a copy.
    @inline(__always)
    private func add(byteCount: Int, _ write: (UnsafeMutableRawPointer) -> Void) {
        heldCount += 1
        if byteCount > blockByteCount / 4 {
            let run = UnsafeMutableRawBufferPointer.allocate(byteCount: 4 + byteCount, alignment: 16)
            run.storeBytes(of: UInt32(byteCount).bigEndian, as: UInt32.self)
            write(run.baseAddress! + 4)
            return add(run: run)
        }
        if block.byteCount + byteCount > blockByteCount { sortBlock() }
        let offset = block.append(count: byteCount, write)
        if places.isEmpty { places.reserveCapacity(32) }
        places.append((order.abbreviate(block.bytes(at: offset, count: byteCount)), Int32(offset)..<Int32(offset + byteCount)))
    }

    private func add(run: UnsafeMutableRawBufferPointer) {
        runs.append(SpillReader(owning: run, memory.context))
        runByteCount += run.count + Self.runOverheadByteCount
    }

    /// Keeps the first `capacity` records without a merge. The bytes of the others stay in the block.
    private func pruneBlock() {
        sortPlaces()
        places.removeSubrange(capacity...)
        heldCount = capacity
        setCutoff(SortRecord(bytes: record(at: places[capacity - 1].range), valueCount: order.valueCount))
    }

    private func record(at place: Range<Int32>) -> UnsafeRawBufferPointer {
        block.bytes(at: Int(place.lowerBound), count: place.count)
    }

    private func sortPlaces() {
        let (bytes, order) = (block.bytes(at: 0, count: block.byteCount), order)
        func record(_ place: Range<Int32>) -> UnsafeRawBufferPointer {
            UnsafeRawBufferPointer(
                start: bytes.baseAddress! + Int(place.lowerBound), count: Int(place.upperBound - place.lowerBound))
        }
        places.sort { $0.key.isBefore($1.key) ?? (order.compare(record($0.range), record($1.range)) < 0) }
    }

    /// Turns the block into a run.
    private func sortBlock() {
        guard !places.isEmpty else { return }
        sortPlaces()
        let run = UnsafeMutableRawBufferPointer.allocate(byteCount: places.reduce(0) { $0 + 4 + $1.range.count }, alignment: 16)
        var target = run.baseAddress!
        for place in places {
            let bytes = record(at: place.range)
            target.storeBytes(of: UInt32(bytes.count).bigEndian, as: UInt32.self)
            (target + 4).copyMemory(from: bytes.baseAddress!, byteCount: bytes.count)
            target += 4 + bytes.count
        }
        add(run: run)
        block.removeAll()
        places.removeAll(keepingCapacity: true)
    }

    // MARK: Merging

    /// Ends the input. The documents can be read once `resume` has returned true.
    package func finish() {
        isInputOver = true
        if phase == .collecting { begin(file == nil ? .preparing : .spilling) }
    }

    /// Starts a merge of all records in memory.
    private func begin(_ next: Phase) {
        sortBlock()
        begin(next, runs)
        (runs, runByteCount, heldCount) = ([], 0, 0)
    }

    private func begin(_ next: Phase, _ readers: [SpillReader]) {
        merge = RunMerge(readers, by: .documents(order))
        (phase, mergedCount) = (next, 0)
    }

    /// Does the pending work. False: paused.
    package func resume(_ isTimeUp: RunMerge.Clock) throws(DocumentError) -> Bool {
        while isPending {
            guard try merge!.prepare(isTimeUp) else { return false }
            if phase == .preparing {
                phase = .sorted
                break
            }
            guard try drain(isTimeUp) else { return false }
            let hasSpilled = phase == .spilling
            (merge, phase) = (nil, .collecting)
            if isInputOver, hasSpilled {
                // The readers keep the file open for as long as they need it.
                begin(.preparing, file!.makeReaders())
                (file, places) = (nil, [])
                block.removeAll(keeping: 0)
                memory.shrink()
            } else {
                memory.shrink(to: runByteCount + Self.footprint(ofBlock: blockByteCount))
                if isInputOver { finish() }
            }
        }
        return true
    }

    /// Does the pending work without a pause; only cancellation and the deadline interrupt it.
    func complete() throws(DocumentError) {
        var clock = StepClock(StepBudget(nanoseconds: .max), deadline: nil)
        let context = memory.context
        _ = try resume { (byteCount) throws(DocumentError) in try clock.isTimeUp(after: byteCount, context) }
    }

    /// Moves the first `capacity` records of the merge to a run on disk or back into memory. False:
    /// paused.
    private func drain(_ isTimeUp: RunMerge.Clock) throws(DocumentError) -> Bool {
        if phase == .spilling, file == nil { file = try SpillFile(memory.context) }
        while mergedCount < capacity, let record = merge!.record {
            if phase == .spilling {
                try file!.append(record)
            } else {
                add(byteCount: record.count) { $0.copyMemory(from: record.baseAddress!, byteCount: record.count) }
            }
            if mergedCount + 1 == capacity { setCutoff(SortRecord(bytes: record, valueCount: order.valueCount)) }
            try advance()
            if try isTimeUp(record.count) { return false }
        }
        if phase == .spilling { try file!.endRun() }
        return true
    }

    /// The cutoff only saves work, so one that would take much memory is not kept.
    private func setCutoff(_ record: SortRecord) {
        let values = (0..<record.valueCount).map(record.value)
        if SortBound.byteCount(values, key: record.key) <= Self.blockByteCountMax { cutoff = SortBound(values, key: record.key) }
    }

    // MARK: Reading

    /// The next document in the order, valid until `advance`; nil after the last one or after
    /// `capacity`.
    package var current: SortRecord? {
        guard mergedCount < capacity, let bytes = merge?.record else { return nil }
        return SortRecord(bytes: bytes, valueCount: order.valueCount)
    }

    package func advance() throws(DocumentError) {
        try merge!.next()
        mergedCount += 1
    }
}
