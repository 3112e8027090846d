// Verifies the checksums of one table file: footer, metadata and every data block. Blocks are not decompressed, which makes this
// many times cheaper than `TableReader.verify`, and nothing enters the block cache.

import CSupport
import NexaSystem
import NexaTable

/// One pass over one file, in steps. It continues after a damaged block, and does not keep a table
/// that compaction has replaced. Confined to one thread at a time.
package final class TableScrub {
    private static let chunkByteCount: UInt64 = 256 << 10

    private let engine: Engine
    private let path: String
    private let table: TableFile
    private let isDirect: Bool
    private var file: (any ReadableFile)?
    private var opened: (opening: TableOpening, index: TableIndex?)?
    private var nextBlock = 0
    /// The first error, with bounds of the keys that all damage makes unreadable.
    private var finding: (error: StorageError, smallestKey: [UInt8], largestKey: [UInt8])?
    /// Set by the last step.
    package private(set) var error: StorageError?

    /// Nil if the store does not use the table. `isDirect` reads the device, not the page cache.
    package init?(_ engine: Engine, table number: UInt64, isDirect: Bool) {
        guard let table = engine.liveTable(number) else { return nil }
        self.engine = engine
        self.table = table
        self.isDirect = isDirect
        path = engine.layout.tablePath(number)
    }

    deinit { file?.closeOrLog() }

    /// Returns the bytes that it has read. At the end it returns nil, and records any damage in
    /// `Engine.damagedTables`.
    package func step() -> Int? {
        guard engine.liveTable(table.number) != nil else { return nil }
        do throws(StorageError) {
            if let byteCount = try read() { return byteCount }
        } catch {
            note(error, (table.smallestKey, table.largestKey))
        }
        guard let finding, engine.liveTable(table.number) != nil else { return nil }
        engine.tableStore.damaged.note(finding.error, table: table.number, from: finding.smallestKey, through: finding.largestKey)
        error = finding.error
        return nil
    }

    private func read() throws(StorageError) -> Int? {
        guard let (opening, index) = opened else {
            let file = try isDirect ? engine.fileSystem.openDirect(path) : engine.fileSystem.open(path, .read)
            self.file = file
            let opening = try TableOpening(path: path, file: file, expecting: TableInfo(table))
            opened = (opening, try opening.metadata().index)
            return Int(opening.fileByteCount - opening.footer.dataEnd)
        }
        guard let index, nextBlock < index.count else { return nil }
        let first = nextBlock
        repeat {
            nextBlock += 1
        } while nextBlock < index.count && index.handle(nextBlock).end - index.offset(first) <= Self.chunkByteCount
        return check(first..<nextBlock, of: index, in: opening)
    }

    /// Reads consecutive blocks at once and returns their byte count.
    private func check(_ blocks: Range<Int>, of index: TableIndex, in opening: TableOpening) -> Int {
        let start = index.offset(blocks.lowerBound)
        let buffer = UnsafeMutableRawBufferPointer.allocate(
            byteCount: Int(index.handle(blocks.upperBound - 1).end - start), alignment: 16)
        defer { buffer.deallocate() }
        do throws(StorageError) {
            try TableReader.readFully(opening.file, path, into: buffer, at: start)
        } catch {
            for ordinal in blocks { note(error, index.keyBounds(ofBlock: ordinal, smallestKey: table.smallestKey)) }
            return buffer.count
        }
        for ordinal in blocks {
            let handle = index.handle(ordinal)
            let stored = UnsafeRawBufferPointer(rebasing: buffer[Int(handle.offset - start)..<Int(handle.end - start)])
            var trailer = nexa_trailer()
            let status = nexa_block_check_stored(
                stored.bytePointer, stored.count, BlockType.data.rawValue, table.fileContext, handle.offset, &trailer)
            guard status != NEXA_OK else { continue }
            note(
                TableReader.damage(path, handle.offset, "data block checksum mismatch"),
                index.keyBounds(ofBlock: ordinal, smallestKey: table.smallestKey))
        }
        return buffer.count
    }

    /// Blocks come in key order, so later damage only raises the upper bound.
    private func note(_ error: StorageError, _ keys: (lower: [UInt8], upper: [UInt8])) {
        if finding == nil { finding = (error, keys.lower, keys.upper) }
        finding!.largestKey = keys.upper
    }
}

extension Engine {
    /// The numbers of the tables that the store uses now.
    package var tableNumbers: [UInt64] { views.load().view.version.allTables.map(\.file.number) }

    /// Runs a whole `TableScrub` while `proceeds`, and returns its first error.
    @discardableResult
    package func scrub(table number: UInt64, isDirect: Bool, proceeds: (Int) -> Bool = { _ in true }) -> StorageError? {
        let scrub = TableScrub(self, table: number, isDirect: isDirect)
        while let byteCount = scrub?.step(), proceeds(byteCount) {}
        return scrub?.error
    }

    fileprivate func liveTable(_ number: UInt64) -> TableFile? {
        views.load().view.version.levels.joined().first { $0.file.number == number }?.file
    }
}

extension Engine {
    /// The damaged tables that the store uses now, by number.
    package var damagedTables: [TableDamage] {
        let found = tableStore.damaged.all
        guard !found.isEmpty else { return [] }
        let live = Set(tableNumbers)
        return found.filter { live.contains($0.number) }.sorted { $0.number < $1.number }
    }

    /// Calls `observer` on the thread that first finds damage in a table. It must not block. Nil removes it.
    package func setDamageObserver(_ observer: (@Sendable () -> Void)?) { tableStore.damaged.setObserver(observer) }
}
