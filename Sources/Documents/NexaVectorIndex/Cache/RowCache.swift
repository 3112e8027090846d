import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import Synchronization

/// A row cache of the documents that the searches of one index have rescored: a set-associative
/// table by the hash of the engine key. A lookup in the store has about eight dependent CPU cache
/// misses, together a third of a search. A lookup here has two, and those of a group overlap.
///
/// A write evicts its document. A full set admits nothing until a sweep has evicted its unused
/// rows, so a working set that is too large does not thrash.
///
/// Invariant: a row that was read at `start` or later is its document's version at every applied
/// LSN from that of the document on.
final class RowCache: Sendable {
    /// An immutable copy of a document, charged to the share. Its bytes follow the header in the
    /// same allocation.
    final class Row: ManagedBuffer<Header, UInt8> {
        /// The object's header, and the allocator's.
        fileprivate static let overheadByteCount: Int = 64

        /// Nil if the share is full.
        fileprivate static func make(_ document: DocumentView, readAt: LSN, _ share: CacheShare) -> Row? {
            let (keyCount, count): (Int, Int) = (document.key.count, document.key.count + document.bytes.count)
            guard share.reserve(count + overheadByteCount) else { return nil }
            let row = create(minimumCapacity: count) { _ in
                Header(
                    share: share, readAt: readAt, lsn: document.lsn, byteCount: UInt32(count), keyByteCount: UInt16(keyCount),
                    flags: document.flags)
            }
            row.withUnsafeMutablePointerToElements { bytes in
                UnsafeMutableRawBufferPointer(start: bytes, count: keyCount).copyMemory(from: document.key)
                UnsafeMutableRawBufferPointer(start: bytes + keyCount, count: count - keyCount).copyMemory(from: document.bytes)
            }
            return unsafeDowncast(row, to: Row.self)
        }

        deinit { header.share.release(Int(header.byteCount) + Self.overheadByteCount) }

        /// Valid while the row lives.
        @inline(__always)
        var document: DocumentView {
            withUnsafeMutablePointers { header, bytes in
                let (keyCount, count): (Int, Int) = (Int(header.pointee.keyByteCount), Int(header.pointee.byteCount))
                return DocumentView(
                    key: UnsafeRawBufferPointer(start: bytes, count: keyCount),
                    bytes: UnsafeRawBufferPointer(start: bytes + keyCount, count: count - keyCount), flags: header.pointee.flags,
                    lsn: header.pointee.lsn)
            }
        }
    }

    struct Header {
        fileprivate let share: CacheShare
        fileprivate let readAt: LSN
        fileprivate let lsn: LSN
        /// Of the key and the document together.
        fileprivate let byteCount: UInt32
        fileprivate let keyByteCount: UInt16
        fileprivate let flags: DocumentFlags
    }

    /// With its lock, one cache line. `@unchecked Sendable`: rows are immutable.
    private struct Ways: ~Copyable, @unchecked Sendable {
        /// No key of the set has a write after this LSN.
        var changedAt: LSN = 0
        /// Retained. Unmanaged, so that reading an address does not touch the row.
        var rows: InlineArray<4, Unmanaged<Row>?> = InlineArray(repeating: nil)
        /// Distinct among the rows.
        var tags: InlineArray<4, UInt16> = InlineArray(repeating: 0)
        /// Whether a search has used the row since the last sweep.
        var isUsed: InlineArray<4, Bool> = InlineArray(repeating: false)

        @inline(__always)
        func way(of hash: UInt64) -> Int? { tags.indices.first { tags[$0] == Self.tag(hash) && rows[$0] != nil } }

        @inline(__always)
        static func tag(_ hash: UInt64) -> UInt16 { UInt16(truncatingIfNeeded: hash >> 48) }

        mutating func evict(_ way: Int) { rows[way].take()?.release() }
    }

    /// Filling the table takes the first search a few milliseconds at this size.
    private static let setCountMax: Int = 1 << 18

    private let share: CacheShare
    nonisolated(unsafe) private let sets: UnsafeMutablePointer<Mutex<Ways>>
    private let setCount: Int
    /// A vector as float32, with the row's header and a few fields.
    private let prefetchByteCount: Int
    /// A vector as an array of doubles, and a page of other fields.
    private let documentByteCountMax: Int
    /// The writes up to this LSN are unknown: they precede the cache, or are range deletes.
    private let start: Atomic<LSN> = Atomic(0)
    /// Set once, in `init`.
    nonisolated(unsafe) private var watch: KeyWatch?

    /// Nil if the share is full, or if fewer than half of the vectors would fit: blocks then use
    /// the memory better.
    init?(_ engine: Engine, _ collection: Collection, _ table: CentroidTable, _ share: CacheShare) {
        let rowByteCount: Int = 4 * table.header.dimensions + 3 * Row.overheadByteCount
        // At most two rows for four ways, so that few sets overflow.
        let setCount: Int = min(Self.setCountMax, 1 << (Int.bitWidth - (table.trainedCount / 2).leadingZeroBitCount))
        guard table.trainedCount / 2 <= min(4 * setCount, share.capacity / rowByteCount),
            share.reserve(setCount * MemoryLayout<Mutex<Ways>>.stride)
        else { return nil }
        assert(MemoryLayout<Mutex<Ways>>.stride == 64)
        (self.share, self.setCount) = (share, setCount)
        (prefetchByteCount, documentByteCountMax) = (min(rowByteCount, 4 << 10), 9 * table.header.dimensions + 4 << 10)
        sets = UnsafeMutableRawPointer.allocate(byteCount: setCount * MemoryLayout<Mutex<Ways>>.stride, alignment: 64)
            .bindMemory(to: Mutex<Ways>.self, capacity: setCount)
        for set in 0..<setCount { (sets + set).initialize(to: Mutex(Ways())) }
        let watch: KeyWatch = engine.watch(prefix: collection.id) { [weak self] key, lsn in self?.evict(key, writtenAt: lsn) }
        self.watch = watch
        start.max(watch.start, ordering: .releasing)
    }

    deinit {
        for set in 0..<setCount { sets[set].withLock { ways in for way in ways.rows.indices { ways.evict(way) } } }
        sets.deinitialize(count: setCount)
        sets.deallocate()
        share.release(setCount * MemoryLayout<Mutex<Ways>>.stride)
    }

    @inline(__always)
    private func set(of hash: UInt64) -> UnsafeMutablePointer<Mutex<Ways>> {
        sets + Int(truncatingIfNeeded: hash) & (setCount - 1)
    }

    /// Prefetches the set of an engine key's `DocumentWorker.hash`.
    @inline(__always)
    func expect(_ hash: UInt64) { nexa_codes_prefetch(set(of: hash), 1) }

    /// The memory that a lookup is likely to read, for prefetching only: it may be freed. Nil: the
    /// document is not cached.
    @inline(__always)
    func memory(of hash: UInt64) -> UnsafeRawBufferPointer? {
        let address: Int? = set(of: hash).pointee.withLock { ways in
            ways.way(of: hash).map { Int(bitPattern: ways.rows[$0]?.toOpaque()) }
        }
        return address.map { UnsafeRawBufferPointer(start: UnsafeRawPointer(bitPattern: $0), count: prefetchByteCount) }
    }

    /// The document with an engine key at `lsn`, which is applied; nil if it is not cached.
    @inline(__always)
    func row(_ key: UnsafeRawBufferPointer, hash: UInt64, at lsn: LSN) -> Row? {
        let row: Row? = set(of: hash).pointee.withLock { ways in
            guard let way: Int = ways.way(of: hash) else { return nil }
            ways.isUsed[way] = true
            return ways.rows[way]?.takeUnretainedValue()
        }
        guard let row, row.header.lsn <= lsn, row.header.readAt >= start.load(ordering: .acquiring),
            areEqual(row.document.key, DocumentWorker.documentKey(key))
        else { return nil }
        return row
    }

    /// Caches a document read at `lsn`, which is applied, if it is unchanged since and fits.
    func keep(_ document: DocumentView, hash: UInt64, at lsn: LSN) {
        guard document.bytes.count <= documentByteCountMax, lsn >= start.load(ordering: .acquiring) else { return }
        set(of: hash).pointee.withLock { ways in
            guard lsn >= ways.changedAt,
                let way: Int = ways.way(of: hash) ?? ways.rows.indices.first(where: { ways.rows[$0] == nil })
            else { return }
            ways.evict(way)
            ways.rows[way] = Row.make(document, readAt: lsn, share).map(Unmanaged.passRetained)
            (ways.tags[way], ways.isUsed[way]) = (Ways.tag(hash), true)
        }
    }

    /// Evicts the rows unused since the last sweep.
    func sweep() {
        for set in 0..<setCount {
            sets[set].withLock { ways in
                for way in ways.rows.indices where !ways.isUsed[way] { ways.evict(way) }
                ways.isUsed = InlineArray(repeating: false)
            }
        }
    }

    /// A nil key stands for all.
    private func evict(_ key: UnsafeRawBufferPointer?, writtenAt lsn: LSN) {
        guard let key else {
            start.max(lsn, ordering: .releasing)
            return
        }
        let hash: UInt64 = DocumentWorker.hash(key)
        set(of: hash).pointee.withLock { ways in
            ways.changedAt = max(ways.changedAt, lsn)
            if let way: Int = ways.way(of: hash) { ways.evict(way) }
        }
    }
}
