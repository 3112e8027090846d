// A table of a version. It is opened by the first read that needs it, so opening a store touches no table, and its file is
// removed when the last view that shows it is gone and the manifest no longer names it.

import CSupport
import Glibc
import NexaSystem
import NexaTable
import Synchronization

/// One table file, shared by all versions that contain it.
final class TableHandle: Sendable {
    let file: TableFile
    private let store: TableStore
    private let isObsolete = Atomic<Bool>(false)
    private let lock = NexaLock()
    /// Bits of a retained `TableReader` reference; 0 until the first use.
    private let opened = Atomic<UInt>(0)
    /// Address of the open table's filter. Only for a table without deletions: elsewhere a range tombstone may cover a key that
    /// the filter excludes.
    private let filter = Atomic<UInt>(0)

    init(_ file: TableFile, store: TableStore) {
        self.file = file
        self.store = store
    }

    deinit {
        var reader: TableReader?
        if let pointer = UnsafeRawPointer(bitPattern: opened.load(ordering: .acquiring)) {
            reader = Unmanaged<TableReader>.fromOpaque(pointer).takeRetainedValue()
        }
        if let reader { store.cache.discharge(reader.residentByteCount) }
        if isObsolete.load(ordering: .acquiring) { store.discard(file, reader) }
    }

    /// The file as the manifest names it in a level; `file.level` is where it was written.
    func file(inLevel level: Int) -> TableFile {
        var moved = file
        moved.level = level
        return moved
    }

    var isMarkedObsolete: Bool { isObsolete.load(ordering: .acquiring) }

    /// No version of the manifest names this table any more: remove its file when its last reader has ended.
    func markObsolete() {
        if !isObsolete.exchange(true, ordering: .releasing) { store.obsoleteByteCount.add(file.byteCount, ordering: .relaxed) }
    }

    /// The open table. With `mayBlock` false an unopened one throws `wouldBlock`.
    @inline(__always)
    func reader(mayBlock: Bool) throws(StorageError) -> TableReader {
        if let pointer = UnsafeRawPointer(bitPattern: opened.load(ordering: .acquiring)) {
            return Unmanaged<TableReader>.fromOpaque(pointer).takeUnretainedValue()
        }
        guard mayBlock else { throw .wouldBlock }
        return try open()
    }

    /// The open table, valid as long as this handle; nil before its first use.
    @inline(__always)
    var openReader: Unmanaged<TableReader>? {
        UnsafeRawPointer(bitPattern: opened.load(ordering: .acquiring)).map(Unmanaged<TableReader>.fromOpaque)
    }

    /// Opens a new table before readers see it: threads that must not block would otherwise have to hand their next look-up to
    /// other threads. If this fails, the first read opens the table; so it does when file descriptors are scarce, because the log
    /// and new tables need them more.
    func openAhead() {
        if Descriptors.areSpare { _ = try? reader(mayBlock: true) }
    }

    private func open() throws(StorageError) -> TableReader {
        try lock.withLock { () throws(StorageError) -> TableReader in
            if let pointer = UnsafeRawPointer(bitPattern: opened.load(ordering: .acquiring)) {
                return Unmanaged<TableReader>.fromOpaque(pointer).takeUnretainedValue()
            }
            let reader = try store.openTable(file)
            store.cache.charge(reader.residentByteCount)
            opened.store(UInt(bitPattern: Unmanaged.passRetained(reader).toOpaque()), ordering: .releasing)
            if file.tombstoneCount == 0, let bloom = reader.filter?.bloom {
                filter.store(UInt(bitPattern: bloom), ordering: .releasing)
            }
            return reader
        }
    }

    /// False: a key with this hash is not in the table. True where that is not known, as in a table that was not opened yet.
    @inline(__always)
    func filterAllows(_ hash: UInt64) -> Bool {
        guard let bloom = UnsafePointer<nexa_bloom>(bitPattern: filter.load(ordering: .acquiring)) else { return true }
        return nexa_bloom_may_contain(bloom, hash)
    }

    /// As `TableReader.expectBlock`; nil where the table was not opened yet.
    func expectBlock(_ key: UnsafeRawBufferPointer) -> ExpectedBlock? {
        guard let pointer = UnsafeRawPointer(bitPattern: opened.load(ordering: .acquiring)) else { return nil }
        return Unmanaged<TableReader>.fromOpaque(pointer)._withUnsafeGuaranteedRef { $0.expectBlock(key) }
    }

    /// Prefetches what `filterAllows` and `expectBlock` will read.
    func prefetch(_ key: UnsafeRawBufferPointer, hash: UInt64) {
        prefetchFilter(hash)
        guard let pointer = UnsafeRawPointer(bitPattern: opened.load(ordering: .acquiring)) else { return }
        Unmanaged<TableReader>.fromOpaque(pointer)._withUnsafeGuaranteedRef { _ = $0.index?.beginSearch(key)?.prefetch() }
    }

    /// Prefetches the line of the filter that `filterAllows` will read.
    @inline(__always)
    func prefetchFilter(_ hash: UInt64) {
        guard let bloom = UnsafePointer<nexa_bloom>(bitPattern: filter.load(ordering: .acquiring)) else { return }
        nexa_bloom_prefetch(bloom, hash)
    }
}

/// Creates, opens and removes the tables of a store.
final class TableStore: Sendable {
    let layout: StoreLayout
    let fileSystem: any FileSystem
    let cache: BlockCache
    let options: TableOptions
    let damaged = DamagedTables()
    /// Bytes of the tables that the manifest no longer names and that are still on disk.
    let obsoleteByteCount = Atomic<UInt64>(0)
    private let nextNumber: Atomic<UInt64>
    private let lock = NexaLock()
    nonisolated(unsafe) private var discarded: [(file: TableFile, reader: TableReader?)] = []
    nonisolated(unsafe) private var discardHook: (@Sendable () -> Void)?

    init(layout: StoreLayout, fileSystem: any FileSystem, cache: BlockCache, options: TableOptions, nextNumber: UInt64) {
        self.layout = layout
        self.fileSystem = fileSystem
        self.cache = cache
        self.options = options
        self.nextNumber = Atomic(nextNumber)
    }

    /// No table has this number or a higher one.
    var nextFileNumber: UInt64 { nextNumber.load(ordering: .acquiring) }

    func takeFileNumber() -> UInt64 { nextNumber.add(1, ordering: .acquiringAndReleasing).oldValue }

    func openTable(_ file: TableFile) throws(StorageError) -> TableReader {
        do throws(StorageError) {
            return try TableReader.open(
                path: layout.tablePath(file.number), fileSystem: fileSystem, cache: cache, expecting: TableInfo(file),
                damaged: damaged)
        } catch {
            damaged.note(error, table: file.number, from: file.smallestKey, through: file.largestKey)
            throw error
        }
    }

    /// Remembers a file to remove, and its reader if it was open; called wherever the last reference to its handle is released,
    /// so it does no I/O.
    func discard(_ file: TableFile, _ reader: TableReader?) {
        let hook = lock.withLock { () -> (@Sendable () -> Void)? in
            discarded.append((file, reader))
            return discardHook
        }
        hook?()
    }

    /// `hook` is called after each `discard`, on any thread: `removeDiscarded` has to be called then.
    func setDiscardHook(_ hook: @escaping @Sendable () -> Void) { lock.withLock { discardHook = hook } }

    /// Removes what was discarded, and its blocks from the cache: new blocks reuse their memory, which the system has provided
    /// already. A file that cannot be removed now is an orphan that the next open removes.
    func removeDiscarded() {
        var tables = lock.withLock { () -> [(file: TableFile, reader: TableReader?)] in
            defer { discarded.removeAll() }
            return discarded
        }
        for (index, file) in tables.map(\.file).enumerated() {
            // The reader is closed first: an open file keeps its space.
            tables[index].reader.take()?.dropCachedBlocks()
            fileSystem.removeOrLog(layout.tablePath(file.number), isLarge: true)
            obsoleteByteCount.subtract(file.byteCount, ordering: .relaxed)
        }
    }
}

extension TableInfo {
    /// What the manifest says that a table's footer must say, too.
    init(_ file: TableFile) {
        self.init()
        fileNumber = file.number
        byteCount = file.byteCount
        fileContext = file.fileContext
        digest = file.digest
    }
}
