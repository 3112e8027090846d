import Synchronization

/// One file of a `CrashFileSystem`, under any number of names. It consists of the current pages, which clones share until they
/// change, and the content on disk of each sector that differs. Guarded by the file system's lock.
final class CrashNode {
    private static let pageByteCount = 4096
    private static let zeroPage = [UInt8](repeating: 0, count: pageByteCount)

    private static let lastInode: Atomic<UInt64> = Atomic(0)

    let isDirectory: Bool
    /// Unique among all disks, except that the clones of a disk share it.
    let inode: UInt64
    private(set) var byteCount = 0
    private var pages: [[UInt8]] = []
    private var syncedByteCount = 0
    /// The sectors written since the last sync: sector number and its content on disk.
    private var syncedSectors: [Int: [UInt8]] = [:]
    /// The same for sectors whose sync failed: reads return the new content, but no later sync writes it.
    private var lostSectors: [Int: [UInt8]] = [:]
    /// The errno of a failed write-back that no call has reported yet.
    var writeBackError: Int32?
    /// For tests that add this defect: writing a sector's current content does not make it dirty.
    var ignoresRewrites = false

    init(isDirectory: Bool, inode: UInt64 = lastInode.add(1, ordering: .relaxed).newValue) {
        self.isDirectory = isDirectory
        self.inode = inode
    }

    /// A copy of the file for a machine that continues to run.
    func copy() -> CrashNode {
        let result = CrashNode(isDirectory: isDirectory, inode: inode)
        result.byteCount = byteCount
        result.pages = pages
        result.syncedByteCount = syncedByteCount
        result.syncedSectors = syncedSectors
        result.lostSectors = lostSectors
        result.writeBackError = writeBackError
        result.ignoresRewrites = ignoresRewrites
        return result
    }

    /// The file after a crash. Its length is the old or the new one; bytes that were lost are zeros.
    func crashed(keepUnsynced: Double, _ generator: inout SeededGenerator) -> CrashNode {
        let result = CrashNode(isDirectory: isDirectory, inode: inode)
        result.pages = pages
        result.ignoresRewrites = ignoresRewrites
        for (sector, bytes) in lostSectors { result.replaceSector(sector, bytes) }
        for (sector, bytes) in syncedSectors.sorted(by: { $0.key < $1.key }) where !generator.chance(keepUnsynced) {
            result.replaceSector(sector, bytes)
        }
        result.setByteCount(syncedByteCount == byteCount || generator.chance(keepUnsynced) ? byteCount : syncedByteCount)
        result.syncedByteCount = result.byteCount
        return result
    }

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: Int) -> Int {
        let count = max(0, min(buffer.count, byteCount - offset))
        forEachPiece(offset, count) { page, inPage, done, length in
            pages[page].withUnsafeBytes { bytes in
                (buffer.baseAddress! + done).copyMemory(from: bytes.baseAddress! + inPage, byteCount: length)
            }
        }
        return count
    }

    func write(_ bytes: UnsafeRawBufferPointer, at offset: Int) {
        guard bytes.count > 0 else { return }
        let end = offset + bytes.count
        if ignoresRewrites, end <= byteCount, holds(bytes, at: offset) { return }
        extend(to: end)
        rememberSectors(offset, end)
        forEachPiece(offset, bytes.count) { page, inPage, done, length in
            pages[page].withUnsafeMutableBytes { target in
                (target.baseAddress! + inPage).copyMemory(from: bytes.baseAddress! + done, byteCount: length)
            }
        }
    }

    /// Makes the file at least this long; the new bytes are zeros.
    func extend(to end: Int) {
        guard end > byteCount else { return }
        let pageCount = (end + CrashNode.pageByteCount - 1) / CrashNode.pageByteCount
        if pageCount > pages.count {
            pages.append(contentsOf: repeatElement(CrashNode.zeroPage, count: pageCount - pages.count))
        }
        byteCount = end
    }

    func truncate() {
        rememberSectors(0, byteCount)
        pages = []
        byteCount = 0
    }

    /// After a crash the file has the old or the new length.
    func truncate(to end: Int) { if end < byteCount { setByteCount(end) } }

    func sync() {
        syncedSectors.removeAll()
        syncedByteCount = byteCount
    }

    /// A failed sync as on Linux: each sector was written or not, and from now on all of them count as synced. The new length
    /// is not lost: the next sync writes it.
    func failSync(_ generator: inout SeededGenerator) {
        let keep = [0, 0.5, 0.9][generator.below(3)]
        for (sector, bytes) in syncedSectors.sorted(by: { $0.key < $1.key }) where !generator.chance(keep) {
            lostSectors[sector] = bytes
        }
        syncedSectors.removeAll()
    }

    /// A failed write-back as on Linux: the dirty sectors become clean without being written. Only
    /// the next `writeBack` or `sync` reports it, through whichever handle.
    func failWriteBack(errno number: Int32) {
        lostSectors.merge(syncedSectors) { $1 }
        syncedSectors.removeAll()
        writeBackError = number
    }

    private func holds(_ bytes: UnsafeRawBufferPointer, at offset: Int) -> Bool {
        var isSame = true
        forEachPiece(offset, bytes.count) { page, inPage, done, length in
            isSame = isSame && pages[page][inPage..<inPage + length].elementsEqual(bytes[done..<done + length])
        }
        return isSame
    }

    private func rememberSectors(_ start: Int, _ end: Int) {
        let size = CrashFileSystem.sectorByteCount
        for sector in start / size..<(end + size - 1) / size where syncedSectors[sector] == nil {
            if let lost = lostSectors.removeValue(forKey: sector) {
                syncedSectors[sector] = lost
                continue
            }
            let page = sector * size / CrashNode.pageByteCount
            let inPage = sector * size % CrashNode.pageByteCount
            syncedSectors[sector] =
                page < pages.count ? Array(pages[page][inPage..<inPage + size]) : Array(repeating: 0, count: size)
        }
    }

    private func replaceSector(_ sector: Int, _ bytes: [UInt8]) {
        let page = sector * bytes.count / CrashNode.pageByteCount
        guard page < pages.count else { return }
        let inPage = sector * bytes.count % CrashNode.pageByteCount
        pages[page].replaceSubrange(inPage..<inPage + bytes.count, with: bytes)
    }

    private func setByteCount(_ count: Int) {
        let pageCount = (count + CrashNode.pageByteCount - 1) / CrashNode.pageByteCount
        if pages.count > pageCount { pages.removeLast(pages.count - pageCount) }
        extend(to: count)
        byteCount = count
        let tail = count % CrashNode.pageByteCount
        if tail > 0 {
            for index in tail..<CrashNode.pageByteCount { pages[pageCount - 1][index] = 0 }
        }
    }

    private func forEachPiece(
        _ offset: Int, _ count: Int, _ body: (_ page: Int, _ inPage: Int, _ done: Int, _ length: Int) -> Void
    ) {
        var done = 0
        while done < count {
            let (page, inPage) = (offset + done).quotientAndRemainder(dividingBy: CrashNode.pageByteCount)
            let length = min(count - done, CrashNode.pageByteCount - inPage)
            body(page, inPage, done, length)
            done += length
        }
    }
}
