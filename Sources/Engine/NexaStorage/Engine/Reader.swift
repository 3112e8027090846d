// Point reads. A reader holds the engine's published view; when nothing was published since its last call, a get costs one
// acquire load of the generation and the probes themselves: no lock, no allocation.

import NexaSystem
import NexaTable
import NexaWorkspace
import Synchronization

/// Bytes of a value as the engine stores them.
package struct StoredValue {
    /// The value; valid until the next call on the reader that returned it.
    package let bytes: UnsafeRawBufferPointer
    /// LSN of the write that made it.
    package let lsn: LSN

    package init(bytes: UnsafeRawBufferPointer, lsn: LSN) { (self.bytes, self.lsn) = (bytes, lsn) }
}

/// Reads of one thread. Not Sendable.
package final class Reader {
    private let engine: Engine
    /// Its reads may wait for the disk, unless a call says otherwise.
    package let mayBlock: Bool
    /// While it is set, reads ignore their LSN: they see this view and are recorded in its read set.
    package internal(set) var transaction: TransactionView?
    private var view: View
    private var generation: UInt64
    /// Keeps the block of the last value. Behind a pointer, so that Swift does not check each access for exclusivity at run time.
    private let pin: UnsafeMutablePointer<BlockPin>

    init(engine: Engine, mayBlock: Bool) {
        self.engine = engine
        self.mayBlock = mayBlock
        (view, generation) = (engine.emptyView, 0)
        pin = .allocate(capacity: 1)
        pin.initialize(to: BlockPin())
    }

    /// The block goes before the view, which may hold the last reference to the cache that the block lies in.
    deinit {
        pin.deinitialize(count: 1)
        pin.deallocate()
    }

    /// The value of `key` as of `lsn`; `.max` reads the newest applied state, in flight included. With `mayBlock` false a
    /// read that would need the disk throws `wouldBlock`.
    package func get(
        _ key: UnsafeRawBufferPointer, at lsn: LSN, mayBlock: Bool = true
    ) throws(StorageError) -> StoredValue? {
        try get(key, hash: filterHash(key), at: lsn, mayBlock: mayBlock)
    }

    /// As above, for a caller that has the `filterHash` of the key already.
    package func get(
        _ key: UnsafeRawBufferPointer, hash: UInt64, at lsn: LSN, mayBlock: Bool = true
    ) throws(StorageError) -> StoredValue? {
        refresh()
        var lsn = lsn >= view.floor ? lsn : engine.readable(lsn, floor: view.floor)
        if let transaction {
            switch transaction.find(key) {
            case .value(let bytes, let lsn): return StoredValue(bytes: bytes, lsn: lsn)
            case .deleted: return nil
            case .absent: lsn = transaction.lsn
            }
        }
        switch withView({ $0.find(key, hash: hash, at: lsn) }) {
        case .value(let bytes, let lsn): return StoredValue(bytes: bytes, lsn: lsn)
        case .deleted: return nil
        case .absent:
            let (pin, mayBlock) = (pin, mayBlock && self.mayBlock)
            var failure: StorageError?
            let found: StoredValue? = withView { view in
                do throws(StorageError) {
                    return try view.version.get(key, hash: hash, at: lsn, pin: &pin.pointee, mayBlock: mayBlock)
                } catch { failure = error }
                return nil
            }
            if let failure { throw failure }
            return found
        }
    }

    /// As above, through the workspace of a transaction that this reader is not bound to.
    @inline(never)
    package func get(
        _ key: UnsafeRawBufferPointer, hash: UInt64, in workspace: Workspace, mayBlock: Bool
    ) throws(StorageError) -> StoredValue? {
        assert(transaction == nil, "a reader reads through one transaction")
        transaction = workspace.latest
        defer { transaction = nil }
        return try get(key, hash: hash, at: .max, mayBlock: mayBlock)
    }

    /// Prefetches what a look-up or a change of the newest state of the key with this `filterHash` reads first: its cache misses
    /// then overlap with what the caller does meanwhile.
    package func prefetch(hash: UInt64) {
        refresh()
        withView { $0.prefetch(hash: hash) }
    }

    /// The same for a key that is probably in a table.
    package func prefetch(_ key: UnsafeRawBufferPointer, hash: UInt64) {
        refresh()
        withView { $0.prefetch(key, hash: hash) }
    }

    /// The second step, for `get`s of many keys: prefetches the entry, some 100 ns after `prefetch` and some 100 ns before `get`.
    /// False: no memtable has the key, but a table may.
    package func prefetchEntry(hash: UInt64) -> Bool {
        withView { $0.prefetchEntry(hash: hash) }
    }

    /// For a key that no memtable has: prefetches the place of its block. `ExpectedBlock.prefetch` then prefetches the block,
    /// before the next `get`.
    package func expectBlock(_ key: UnsafeRawBufferPointer, hash: UInt64) -> ExpectedBlock? {
        view.version.expectBlock(key, hash: hash)
    }

    /// An iterator over `lowerBound ..< upperBound` (nil: no bound) as of `lsn`. With `fillCache` false the blocks that it
    /// reads do not push others out of the cache.
    package func makeIterator(
        lowerBound: [UInt8]? = nil, upperBound: [UInt8]? = nil, at lsn: LSN, fillCache: Bool = true
    ) -> EngineIterator {
        let applied: LSN = engine.appliedLSN
        refresh()
        let lsn = transaction?.lsn ?? (lsn >= view.floor ? lsn : engine.readable(lsn, floor: view.floor))
        let iterator = EngineIterator(
            view: view, lowerBound: lowerBound, upperBound: upperBound, at: lsn,
            TableReadOptions(fillCache: fillCache, mayBlock: mayBlock))
        iterator.isSettled = lsn <= applied
        (iterator.skipping, iterator.transaction) = (engine.skipping, transaction)
        if !fillCache { iterator.releaseUnneededMemTables() }
        return iterator
    }

    /// Copies the entries in `lower..<upper` as of `lsn` to `range`, or the first ones of them: `countMax` less one are there at
    /// least, unless some are deleted or large. False: an iterator has to read the range.
    package func copy(
        from lower: UnsafeRawBufferPointer, below upper: UnsafeRawBufferPointer, countMax: Int, at lsn: LSN,
        mayBlock: Bool = true,
        to range: ShortRange
    ) throws(StorageError) -> Bool {
        refresh()
        if transaction?.hasWrites(from: lower, below: upper) == true { return false }
        let lsn = transaction?.lsn ?? (lsn >= view.floor ? lsn : engine.readable(lsn, floor: view.floor))
        guard try range.fill(view, from: lower, below: upper, countMax: countMax, at: lsn, mayBlock: mayBlock && self.mayBlock)
        else { return false }
        transaction?.workspace.reads?.add(from: Array(lower), below: Array(range.rest ?? upper))
        return true
    }

    /// Drops the cached view, so that an idle thread keeps no memtable and no table alive.
    package func release() {
        pin.pointee = BlockPin()
        view = engine.emptyView
        generation = 0
    }

    /// Counts no reference: the property `view` keeps the object, and only this thread changes that property.
    @inline(__always)
    private func withView<Result>(_ body: (View) -> Result) -> Result {
        Unmanaged.passUnretained(view)._withUnsafeGuaranteedRef(body)
    }

    @inline(__always)
    private func refresh() {
        if engine.views.generation.load(ordering: .acquiring) != generation { (view, generation) = engine.views.load() }
    }
}
