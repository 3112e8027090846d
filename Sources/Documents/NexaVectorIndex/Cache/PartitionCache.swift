import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import Synchronization

/// A write-through cache of the partitions that searches have read. It applies each delta entry as
/// the engine commits it, so writes do not slow searches down. Folds move vectors between keys
/// without changing a partition's content, and are ignored.
///
/// Invariant: a cached partition has the stored content at every applied LSN from `validFrom` on.
final class PartitionCache: Sendable {
    /// `@unchecked Sendable`: the partition's memory is reachable only under the slot's lock.
    private struct State: ~Copyable, @unchecked Sendable {
        var partition: CachedPartition?
        var validFrom: LSN = 0
        /// The partition has no write after this LSN.
        var changedAt: LSN = 0
        /// Whether a search has used it since the last sweep.
        var isUsed: Bool = false
    }

    private struct Slot: ~Copyable {
        let state: Mutex<State> = Mutex(State())
        /// The addresses of the sketches and hashes, for prefetching only: they may be freed.
        let sketches: Atomic<Int> = Atomic(0)
        let hashes: Atomic<Int> = Atomic(0)

        func publish(_ state: borrowing State) {
            switch state.partition {
            case .some(let partition):
                sketches.store(Int(bitPattern: partition.sketches), ordering: .relaxed)
                hashes.store(Int(bitPattern: partition.hashes), ordering: .relaxed)
            case .none: break
            }
        }
    }

    private let table: CentroidTable
    private let share: CacheShare
    private let slabs: PartitionSlabs
    /// By partition index, with `CentroidTable.outside` last.
    nonisolated(unsafe) private let slots: UnsafeMutablePointer<Slot>
    /// Set once, in `init`.
    nonisolated(unsafe) private var watch: KeyWatch?
    nonisolated(unsafe) private var start: LSN = .max

    init(_ engine: Engine, id: UInt32, _ table: CentroidTable, _ share: CacheShare) {
        self.table = table
        self.share = share
        slabs = PartitionSlabs(indexByteCount: table.trainedCount * (table.codeByteCount * 5 / 4 + 96), share)
        slots = .allocate(capacity: table.partitionCount + 1)
        for place in 0...table.partitionCount { (slots + place).initialize(to: Slot()) }
        let watch: KeyWatch = engine.watchValues(prefix: id) { [weak self] key, value, lsn in
            if let value { self?.apply(key, value, at: lsn) }
        }
        (self.watch, start) = (watch, watch.start)
    }

    deinit {
        slots.deinitialize(count: table.partitionCount + 1)
        slots.deallocate()
    }

    /// Calls `body` with the partition if it is cached for `lsn`, which is applied, and returns
    /// whether it was. Writers of the partition wait meanwhile.
    @inline(__always)
    func withPartition(at place: Int, lsn: LSN, _ body: (borrowing CachedPartition) -> Void) -> Bool {
        slots[place].state.withLock { (state: inout sending State) -> Bool in
            guard lsn >= state.validFrom else { return false }
            switch state.partition {
            case .some(let partition): body(partition)
            case .none: return false
            }
            state.isUsed = true
            return true
        }
    }

    /// Prefetches the partition's slot.
    @inline(__always)
    func expect(_ place: Int) { nexa_codes_prefetch(slots + place, MemoryLayout<Slot>.size) }

    /// An address that a scan of the partition is likely to read first. It must not be
    /// dereferenced.
    @inline(__always)
    func address(at place: Int, ofHashes: Bool) -> UnsafeRawPointer? {
        UnsafeRawPointer(
            bitPattern: ofHashes ? slots[place].hashes.load(ordering: .relaxed) : slots[place].sketches.load(ordering: .relaxed))
    }

    /// Whether a partition read at `lsn` is worth copying for `keep`.
    func wants(_ place: Int, at lsn: LSN) -> Bool {
        !share.isNearlyFull && slots[place].state.withLock { $0.partition == nil && lsn >= max(start, $0.changedAt) }
    }

    /// Caches a partition read at `lsn`, which is applied, if it is unchanged since and fits.
    func keep(_ vectors: borrowing IVFBlockWriter, at place: Int, lsn: LSN) {
        let format = CachedPartition.Format(table, place: place)
        var copy: CachedPartition? = CachedPartition(
            format, rowCount: vectors.count, keyByteCount: vectors.keyByteCount, share, slabs)
        vectors.forEachVector { copy?.append($0, $1, $2, born: 0, format) }
        let slot: UnsafeMutablePointer<Slot> = slots + place
        slot.pointee.state.withLock { state in
            guard state.partition == nil, lsn >= max(start, state.changedAt) else { return }
            state.partition = copy.take()
            (state.validFrom, state.isUsed) = (max(start, state.changedAt), true)
            slot.pointee.publish(state)
        }
    }

    /// Evicts the partitions unused since the last sweep. Returns whether any remain.
    func sweep() -> Bool {
        var hasPartitions: Bool = false
        for place in 0...table.partitionCount {
            slots[place].state.withLock { state in
                if !state.isUsed { state.partition = nil }
                state.isUsed = false
                if state.partition != nil { hasPartitions = true }
            }
        }
        return hasPartitions
    }

    private func apply(_ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, at lsn: LSN) {
        guard let partition: UInt32 = IVFKey.partition(of: key), case .entry(let documentKey) = IVFKey.part(key) else { return }
        let place: Int = table.place(of: partition) ?? table.partitionCount
        let format = CachedPartition.Format(table, place: place)
        let slot: UnsafeMutablePointer<Slot> = slots + place
        slot.pointee.state.withLock { state in
            state.changedAt = max(state.changedAt, lsn)
            guard let cached = state.partition.take(), let entry = IVFEntry(value, codeByteCount: format.codeByteCount) else {
                return
            }
            var validFrom: LSN = state.validFrom
            state.partition = Self.applying(entry, of: documentKey, at: lsn, to: cached, format, validFrom: &validFrom)
            state.validFrom = validFrom
            slot.pointee.publish(state)
        }
    }

    /// Nil evicts the partition: it has outgrown the cache, or the writes of one document arrived
    /// out of LSN order.
    private static func applying(
        _ entry: IVFEntry, of key: UnsafeRawBufferPointer, at lsn: LSN, to partition: consuming CachedPartition,
        _ format: CachedPartition.Format, validFrom: inout LSN
    ) -> CachedPartition? {
        guard lsn >= validFrom else { return nil }
        var isReplaced: Bool = false
        if let place: Int = partition.lastPlace(of: key) {
            let row: CachedPartition.Row = partition.rows[place]
            guard lsn >= (row.died == .max ? row.born : row.died) else { return nil }
            isReplaced = row.died == .max
            if isReplaced { partition.remove(place, at: lsn) }
        }
        guard case .vector(let factors, let code) = entry else { return isReplaced ? consume partition : nil }
        if !partition.hasRoom(for: key) {
            guard let copy = partition.compacted(before: lsn, for: key, format, validFrom: &validFrom) else { return nil }
            partition = copy
        }
        partition.append(key, factors, code, born: lsn, format)
        return partition
    }
}

extension CacheShare {
    /// Less than a sixteenth is left.
    var isNearlyFull: Bool { byteCount > capacity - capacity / 16 }
}
