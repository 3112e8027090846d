import CSupport
import NexaSystem
import NexaTable

/// Look-ups of a group of keys in the memtables, the block cache and, for blocks that bypass that,
/// the page cache. It never waits for the disk.
///
/// A look-up in a table is a chain of cache misses: filter, index, cache slot, block, value. Each
/// stage here takes all keys one link further and prefetches the next, so the misses of different
/// keys overlap (group prefetching: Chen, Ailamaki, Gibbons and Mowry, ICDE 2004). Only the first
/// table that may have a key is searched; whatever that leaves open is `undecided`.
///
/// It holds a view and one block for each key until `removeAll`. Confined to one thread at a time.
package struct MultiGet: ~Copyable {
    package enum Result {
        /// The bytes are valid until the next `lookUp` or `removeAll`.
        case value(StoredValue)
        case deleted
        /// `Reader.get` has to decide.
        case undecided
    }

    package static var countMax: Int { 32 }
    /// Tables whose bounds include a key that are considered for it.
    private static var candidateCountMax: Int { 8 }
    private static var valuePrefetchByteCountMax: Int { 512 }

    private struct Probe: ~Copyable {
        var key = UnsafeRawBufferPointer(start: nil, count: 0)
        var hash: UInt64 = 0
        var candidateCount: Int = 0
        var table: Unmanaged<TableReader>?
        var search = TableIndex.Search()
        /// The block's key in the cache; `context` is 0 where there is none.
        var context: UInt64 = 0
        var offset: UInt64 = 0
        var ordinal: Int = 0
        var block: UnsafePointer<nexa_block>?
        var pin = BlockPin()
        var result = Result.undecided
    }

    private let probes: UnsafeMutablePointer<Probe> = .allocate(capacity: countMax)
    /// The tables to consider, by probe. Too large for a temporary on the stack.
    private let candidates = UnsafeMutablePointer<Unmanaged<TableHandle>>.allocate(capacity: countMax * candidateCountMax)
    private var view: View?
    /// Holds the values that are in no block.
    private var bypassed: BypassedLookups?
    package private(set) var count: Int = 0

    package init() {}

    deinit {
        // The pins go before the view, which may hold the last reference to the cache.
        withExtendedLifetime(view) { _ = probes.deinitialize(count: count) }
        probes.deallocate()
        candidates.deallocate()
    }

    package subscript(place: Int) -> Result {
        precondition(place < count)
        return probes[place].result
    }

    package mutating func removeAll() {
        probes.deinitialize(count: count)
        count = 0
        view = nil
        bypassed = nil
    }

    /// Looks up `count` keys, at most `countMax`, as of `lsn`. Their bytes are not kept.
    @inline(__always)
    package mutating func lookUp(_ count: Int, in engine: Engine, at lsn: LSN, key: (Int) -> UnsafeRawBufferPointer) {
        begin(count)
        for place in 0..<count { setKey(key(place), at: place) }
        run(engine, at: lsn)
    }

    package mutating func begin(_ count: Int) {
        precondition(count <= Self.countMax)
        removeAll()
        for place in 0..<count { (probes + place).initialize(to: Probe()) }
        self.count = count
    }

    package mutating func setKey(_ key: UnsafeRawBufferPointer, at place: Int) { probes[place].key = key }

    package mutating func run(_ engine: Engine, at lsn: LSN) {
        let view: View = engine.views.load().view
        self.view = view
        let lsn: LSN = lsn >= view.floor ? lsn : engine.readable(lsn, floor: view.floor)
        let (probes, candidates, count) = (probes, candidates, count)
        let bounds: TableBounds = view.version.bounds
        func own(_ place: Int) -> UnsafeMutablePointer<Unmanaged<TableHandle>> {
            candidates + place * Self.candidateCountMax
        }
        for place in 0..<count { probes[place].hash = filterHash(probes[place].key) }
        for table in view.tables {
            table._withUnsafeGuaranteedRef { table in for place in 0..<count { table.prefetch(hash: probes[place].hash) } }
        }
        for place in 0..<count { Self.findCandidates(&probes[place], in: bounds, own(place)) }
        for place in 0..<count where !view.prefetchEntry(hash: probes[place].hash) {
            Self.chooseTable(&probes[place], own(place), at: lsn)
        }
        // Prefetches have loops of their own: an atomic operation, such as a pin or a reference count,
        // waits for the address translation of every prefetch before it.
        let cache: BlockCache = engine.tableStore.cache
        for place in 0..<count { probes[place].search.prefetch() }
        for place in 0..<count { Self.findBlock(&probes[place], at: lsn) }
        for place in 0..<count { _ = cache.expect(context: probes[place].context, offset: probes[place].offset) }
        for place in 0..<count { Self.pinBlock(&probes[place], in: cache) }
        for place in 0..<count { probes[place].pin.prefetch() }
        for place in 0..<count { Self.search(&probes[place], view, at: lsn) }
        for place in 0..<count { Self.prefetchValue(probes[place].result) }
        if (0..<count).contains(where: { Self.isMiss(probes[$0]) }), cache.isFull { readMisses(engine.tableStore, at: lsn) }
    }

    @inline(__always)
    private static func isMiss(_ probe: borrowing Probe) -> Bool {
        if probe.block == nil, probe.context != 0, case .undecided = probe.result { true } else { false }
    }

    @inline(never)
    private mutating func readMisses(_ store: TableStore, at lsn: LSN) {
        let (probes, lookups) = (probes, BypassedLookups())
        bypassed = lookups
        for place in 0..<count where Self.isMiss(probes[place]) {
            probes[place].table?._withUnsafeGuaranteedRef { $0.prefetchHistory(probes[place].ordinal) }
        }
        for place in 0..<count where Self.isMiss(probes[place]) {
            lookups.add(probes[place].key, place: place, in: probes[place].table!, ordinal: probes[place].ordinal)
        }
        lookups.run(store, at: lsn) { probes[$0].result = $1 }
    }

    // MARK: Stages

    /// Lists the tables whose bounds include the key, newest first, and prefetches their filters.
    /// The last one is searched without its filter: most keys that are looked up exist.
    @inline(__always)
    private static func findCandidates(
        _ probe: inout Probe, in bounds: TableBounds, _ candidates: UnsafeMutablePointer<Unmanaged<TableHandle>>
    ) {
        let (key, hash) = (probe.key, probe.hash)
        let prefix = nexa_key_prefix(key.bytePointer, key.count)
        var count: Int = 0
        var level = 0
        while level < Version.levelCount {
            defer { level = max(level + 1, bounds.lowerLevels.lowerBound) }
            let slots = bounds.level(level)
            var index: Int = level == 0 ? 0 : TableBounds.firstIndex(in: slots, notBelow: key, prefix: prefix)
            while index < slots.count, count < candidateCountMax {
                let slot = slots[index]
                index += 1
                guard slot.begins(atOrBefore: key, prefix: prefix) else { if level == 0 { continue } else { break } }
                if level == 0, !slot.spans(prefix) || compareKeys(key, slot.largest) > 0 { continue }
                if count > 0 { candidates[count - 1]._withUnsafeGuaranteedRef { $0.prefetchFilter(hash) } }
                (candidates + count).initialize(to: slot.table)
                count += 1
            }
        }
        probe.candidateCount = count
    }

    /// Takes the first table that may have the key, and begins the search in its index.
    @inline(__always)
    private static func chooseTable(
        _ probe: inout Probe, _ candidates: UnsafeMutablePointer<Unmanaged<TableHandle>>, at lsn: LSN
    ) {
        let (key, hash, last) = (probe.key, probe.hash, probe.candidateCount - 1)
        for place in 0..<probe.candidateCount {
            let handle = candidates[place]
            guard place == last || handle._withUnsafeGuaranteedRef({ $0.filterAllows(hash) }) else { continue }
            guard let table = handle._withUnsafeGuaranteedRef({ $0.openReader }) else { return }
            if handle._withUnsafeGuaranteedRef({ $0.file.tombstoneCount > 0 }) {
                let reader: TableReader = table.takeUnretainedValue()
                if reader.coveringTombstone(key, at: lsn) > 0 { return }
                if reader.index == nil || reader.filter?.mayContain(hash) == false { continue }
            }
            guard let search = table._withUnsafeGuaranteedRef({ $0.index?.beginSearch(key) }) else { return }
            probe.table = table
            probe.search = search
            return
        }
    }

    @inline(__always)
    private static func findBlock(_ probe: inout Probe, at lsn: LSN) {
        let (key, search) = (probe.key, probe.search)
        guard let table = probe.table, let index = table._withUnsafeGuaranteedRef({ $0.index.map(Unmanaged.passUnretained) })
        else {
            return
        }
        let block: (offset: UInt64, ordinal: Int)? = index._withUnsafeGuaranteedRef { index in
            let ordinal = index.ordinal(key, lsn, search)
            return ordinal < index.count ? (index.offset(ordinal), ordinal) : nil
        }
        guard let block else { return }
        probe.context = table._withUnsafeGuaranteedRef { $0.footer.fileContext }
        probe.offset = block.offset
        probe.ordinal = block.ordinal
    }

    @inline(__always)
    private static func pinBlock(_ probe: inout Probe, in cache: BlockCache) {
        let (context, offset) = (probe.context, probe.offset)
        if context != 0 { probe.block = cache.find(context: context, offset: offset, promote: true, pin: &probe.pin) }
    }

    /// Decides the result. A large block is not held.
    @inline(__always)
    private static func search(_ probe: inout Probe, _ view: View, at lsn: LSN) {
        switch view.find(probe.key, hash: probe.hash, at: lsn) {
        case .value(let bytes, let lsn): probe.result = .value(StoredValue(bytes: bytes, lsn: lsn))
        case .deleted: probe.result = .deleted
        case .absent:
            guard let block = probe.block else { return }
            if probe.pin.isLarge { return probe.pin.release() }
            var entry = nexa_entry()
            guard nexa_block_get(block, probe.key.bytePointer, probe.key.count, lsn, &entry) else { return }
            let bytes = UnsafeRawBufferPointer(start: entry.value, count: Int(entry.value_len))
            probe.result = entry.kind == OpKind.delete.rawValue ? .deleted : .value(StoredValue(bytes: bytes, lsn: entry.lsn))
        }
    }

    @inline(__always)
    private static func prefetchValue(_ result: Result) {
        guard case .value(let value) = result, let start = value.bytes.baseAddress else { return }
        for offset in stride(from: 0, to: min(value.bytes.count + 63, valuePrefetchByteCountMax), by: 64) {
            nexa_block_prefetch_slot(start + offset)
        }
    }
}
