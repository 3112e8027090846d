// What a reader looks at: the memtables and the tables of one moment, immutable once published.
//
// Invariant: memtables are newest first, and every LSN in one is above every LSN in those behind it and in the tables that
// its flush did not produce. So a look-up walks memtables, then L0 newest first, then the levels, and the first version
// that it finds at or below its LSN is the newest one.

import NexaSystem
import Synchronization

/// A memtable with the LSNs that it holds.
final class MemTableSlot: Sendable {
    let table: MemTable
    /// First LSN that may be in it.
    let firstLSN: LSN
    /// Last LSN in it, known once it is closed for writers.
    let lastLSN = Atomic<LSN>(0)
    /// Arena bytes reserved for batches that are not applied yet, by the upper bound of what each can take.
    private let promised = Atomic<Int>(0)

    init(table: MemTable, firstLSN: LSN) {
        self.table = table
        self.firstLSN = firstLSN
    }

    /// A batch that takes at most this much has room. Inserts mostly take far less than their upper bound, so the reservation of
    /// a batch ends when it is applied and its real bytes count.
    func hasRoom(for byteCount: Int) -> Bool {
        // Reservations are read first: a batch that is applied meanwhile then counts twice rather than not at all.
        let promised = promised.load(ordering: .acquiring)
        return promised + table.byteCount + byteCount <= table.capacity
    }

    @inline(__always)
    func promise(_ byteCount: Int, for lsn: LSN) {
        invariant(lsn >= firstLSN && lastLSN.load(ordering: .relaxed) == 0, "a batch goes to the one open memtable")
        promised.add(byteCount, ordering: .relaxed)
    }

    func settle(_ byteCount: Int) { promised.subtract(byteCount, ordering: .releasing) }
}

/// One published state. Readers keep it, and with it everything that it shows, alive.
final class View: Sendable {
    /// The active memtable, then the immutable ones, newest first.
    let memTables: [MemTableSlot]
    /// Their tables, for look-ups that count no reference: `memTables` keeps them.
    let tables: [Unmanaged<MemTable>]
    let version: Version
    /// The tables answer exactly for this LSN and later ones, and for pinned ones. For an unpinned LSN below, a flush or
    /// a compaction may have dropped what it showed: such a read is moved up to here.
    let floor: LSN
    /// Numbers of keys in the tables.
    let counts: EntryCounts

    init(memTables: [MemTableSlot], version: Version, floor: LSN, counts: EntryCounts) {
        self.memTables = memTables
        tables = memTables.map { Unmanaged.passUnretained($0.table) }
        self.version = version
        self.floor = floor
        self.counts = counts
    }

    func with(counts: EntryCounts) -> View { View(memTables: memTables, version: version, floor: floor, counts: counts) }

    fileprivate func check(after previous: View) {
        invariant(floor >= previous.floor, "the floor of the view never decreases")
        for (newer, older) in zip(memTables, memTables.dropFirst()) {
            invariant(older.lastLSN.load(ordering: .acquiring) + 1 == newer.firstLSN, "a memtable ends where the next one begins")
        }
        guard version !== previous.version else { return }
        invariant(!version.levels.joined().contains(where: \.isMarkedObsolete), "no table of the current version is deleted")
    }
}

/// Where views are published. Readers compare `generation` (one acquire load) and take the lock only after a change.
final class ViewStore: Sendable {
    private let lock = NexaLock()
    nonisolated(unsafe) private var current: View
    /// Grows with each published view.
    let generation = Atomic<UInt64>(1)

    init(_ view: View) { current = view }

    /// The current view and the generation that it has at least.
    func load() -> (view: View, generation: UInt64) {
        lock.withLock { (current, generation.load(ordering: .relaxed)) }
    }

    /// Replaces the view by what `change` makes of it. The old one is released outside the lock.
    func update(_ change: (View) -> View) {
        let old = lock.withLock { () -> View in
            let old = current
            current = change(old)
            current.check(after: old)
            generation.add(1, ordering: .releasing)
            return old
        }
        withExtendedLifetime(old) {}
    }
}
