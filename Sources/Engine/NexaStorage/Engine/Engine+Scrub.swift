// Verifies the checksums of one table file: footer, metadata and every data block. Blocks are not decompressed, which makes this
// many times cheaper than `TableReader.verify`, and nothing enters the block cache.

import CSupport
import NexaSystem
import NexaTable

/// One pass over one file. Confined to a thread.
struct TableScrub {
    /// A damaged part of the file, and bounds of the keys that it makes unreadable.
    struct Finding {
        var error: StorageError
        var smallestKey: [UInt8]
        var largestKey: [UInt8]
    }

    private static let chunkByteCount: UInt64 = 256 << 10

    let path: String
    let table: TableFile
    /// The first error, with the key bounds of all damage.
    private(set) var finding: Finding?

    init(path: String, table: TableFile) {
        self.path = path
        self.table = table
    }

    /// Continues after a damaged block. `proceeds` is called with the byte count of each read and ends the pass with false.
    mutating func run(_ fileSystem: any FileSystem, isDirect: Bool, proceeds: (Int) -> Bool) {
        do throws(StorageError) {
            let file: any ReadableFile = try isDirect ? fileSystem.openDirect(path) : fileSystem.open(path, .read)
            defer { file.close() }
            let opening = try TableOpening(path: path, file: file, expecting: TableInfo(table))
            let index = try opening.metadata().index
            guard proceeds(Int(opening.fileByteCount - opening.footer.dataEnd)), let index else { return }
            var first = 0
            while first < index.count {
                var end = first + 1
                while end < index.count, index.handle(end).end - index.offset(first) <= Self.chunkByteCount { end += 1 }
                guard proceeds(check(first..<end, of: index, in: opening)) else { return }
                first = end
            }
        } catch {
            note(error, (table.smallestKey, table.largestKey))
        }
    }

    /// Reads consecutive blocks at once and returns their byte count.
    private mutating func check(_ blocks: Range<Int>, of index: TableIndex, in opening: TableOpening) -> Int {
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
    private mutating func note(_ error: StorageError, _ keys: (lower: [UInt8], upper: [UInt8])) {
        if finding == nil { finding = Finding(error: error, smallestKey: keys.lower, largestKey: keys.upper) }
        finding!.largestKey = keys.upper
    }
}

extension Engine {
    /// The numbers of the tables that the store uses now.
    package var tableNumbers: [UInt64] { views.load().view.version.allTables.map(\.file.number) }

    /// Verifies the checksums of a table and records damage in `damagedTables`. Returns the first error; nil also for a table
    /// that the store does not use (any more): the scrub does not keep a replaced table on disk.
    ///
    /// - Parameters:
    ///   - isDirect: Reads the device, not the page cache.
    ///   - proceeds: Called with the byte count of each read; false ends the verification.
    @discardableResult
    package func scrub(table number: UInt64, isDirect: Bool, proceeds: (Int) -> Bool = { _ in true }) -> StorageError? {
        guard let table = liveTable(number) else { return nil }
        var scrub = TableScrub(path: layout.tablePath(number), table: table)
        scrub.run(fileSystem, isDirect: isDirect) { proceeds($0) && liveTable(number) != nil }
        guard let finding = scrub.finding, liveTable(number) != nil else { return nil }
        tableStore.damaged.note(finding.error, table: number, from: finding.smallestKey, through: finding.largestKey)
        return finding.error
    }

    private func liveTable(_ number: UInt64) -> TableFile? {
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
