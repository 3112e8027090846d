import NexaSystem
import Synchronization

/// The buffered writes of a transaction: a multiversion skiplist (Pugh) in an arena that starts
/// small, because most transactions write a few hundred bytes.
///
/// Entries are ordered by key and then newest first, and are never moved or changed. One thread at
/// a time inserts, while others may read at an earlier version without a lock.
package final class WriteSet: @unchecked Sendable {
    /// Counts the batches of a transaction, from 1.
    package typealias Version = UInt32

    /// `[Header][one link for each level][key][value][note]`, valid as long as its `WriteSet`.
    package struct Entry {
        fileprivate struct Header {
            var version: Version
            var keyByteCount: UInt32
            var valueByteCount: UInt32
            var noteByteCount: UInt32
            var height: UInt8
            var isDelete: Bool
            var isRewrite: Bool
        }

        fileprivate static var linksOffset: Int { 24 }
        fileprivate let address: UnsafeMutableRawPointer

        private var header: Header { address.load(as: Header.self) }
        fileprivate var links: UnsafeMutablePointer<Atomic<UnsafeMutableRawPointer?>> {
            (address + Self.linksOffset).assumingMemoryBound(to: Atomic<UnsafeMutableRawPointer?>.self)
        }

        private func bytes(at offset: UInt32, count: UInt32) -> UnsafeRawBufferPointer {
            UnsafeRawBufferPointer(start: UnsafeRawPointer(links + Int(header.height)) + Int(offset), count: Int(count))
        }

        package var version: Version { header.version }
        package var isDelete: Bool { header.isDelete }
        package var key: UnsafeRawBufferPointer { bytes(at: 0, count: header.keyByteCount) }
        package var value: UnsafeRawBufferPointer { bytes(at: header.keyByteCount, count: header.valueByteCount) }
        /// The key was written before, so that `note` describes only the last write.
        package var isRewrite: Bool { header.isRewrite }
        /// The annotation for change streams; empty unless every write of the key was a put with one.
        package var note: UnsafeRawBufferPointer {
            bytes(at: header.keyByteCount + header.valueByteCount, count: header.noteByteCount)
        }

        fileprivate func next(_ level: Int) -> Entry? { links[level].load(ordering: .acquiring).map(Entry.init) }
    }

    private static let heightMax: Int = 10
    private static let chunkByteCountMax: Int = 256 << 10

    private var head = Entry(address: UnsafeMutableRawPointer(bitPattern: 8)!)
    private var chunks: [UnsafeMutableRawPointer] = []
    private var free = UnsafeMutableRawBufferPointer(start: nil, count: 0)
    private var random: UInt32 = 0x9E37_79B9
    private let allocated: Atomic<Int> = Atomic(0)

    package init() {
        let none = UnsafeRawBufferPointer(start: nil, count: 0)
        head = makeEntry(height: Self.heightMax, version: 0, none, none, none)
    }

    deinit { for chunk in chunks { chunk.deallocate() } }

    /// The memory that it holds, including every replaced version.
    package var byteCount: Int { allocated.load(ordering: .relaxed) }

    /// Adds a put, or a delete if `value` is nil. Versions must not decrease; within one, the later
    /// write of a key wins.
    package func insert(
        _ key: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer?, note: UnsafeRawBufferPointer, version: Version
    ) {
        var previous: InlineArray<10, Entry> = InlineArray(repeating: head)
        let successor: Entry? = descend(to: key, after: false) { previous[$0] = $1 }
        let isRewrite: Bool = successor.map { compareKeys($0.key, key) == 0 } ?? false
        random ^= random << 13
        random ^= random >> 17
        random ^= random << 5
        let height: Int = min(1 + random.trailingZeroBitCount / 2, Self.heightMax)
        let keepsNote: Bool = !isRewrite || successor.map { !$0.isDelete && !$0.note.isEmpty } == true
        let entry: Entry = makeEntry(
            height: height, version: version, key, value, keepsNote ? note : UnsafeRawBufferPointer(start: nil, count: 0),
            isRewrite: isRewrite)
        // Bottom up, so that a reader who finds the entry on one level finds it on all below.
        for level in 0..<height {
            entry.links[level].store(previous[level].next(level)?.address, ordering: .relaxed)
            previous[level].links[level].store(entry.address, ordering: .releasing)
        }
    }

    /// The newest entry, as of `version`, of the first key at or after `key`.
    package func first(from key: UnsafeRawBufferPointer, at version: Version) -> Entry? {
        visible(descend(to: key, after: false) { _, _ in }, at: version)
    }

    /// The same for the key after that of `entry`.
    package func next(after entry: Entry, at version: Version) -> Entry? {
        guard let next = entry.next(0) else { return nil }
        return visible(compareKeys(next.key, entry.key) > 0 ? next : descend(to: entry.key, after: true) { _, _ in }, at: version)
    }

    /// The same for the last key below `key`. Costs two searches: there are no backward links.
    package func last(below key: UnsafeRawBufferPointer, at version: Version) -> Entry? {
        var bound: UnsafeRawBufferPointer = key
        while true {
            var previous: Entry = head
            _ = descend(to: bound, after: false) { previous = $1 }
            guard previous.address != head.address else { return nil }
            // That is the oldest version of its key.
            if previous.version <= version { return first(from: previous.key, at: version) }
            bound = previous.key
        }
    }

    private func visible(_ start: Entry?, at version: Version) -> Entry? {
        var entry: Entry? = start
        while let current = entry, current.version > version { entry = current.next(0) }
        return entry
    }

    /// The first entry at or `after` the key. `passed` gets its predecessor on each level.
    private func descend(to key: UnsafeRawBufferPointer, after: Bool, passed: (Int, Entry) -> Void) -> Entry? {
        var (current, successor): (Entry, Entry?) = (head, nil)
        for level in (0..<Self.heightMax).reversed() {
            successor = current.next(level)
            while let next = successor, compareKeys(next.key, key) < (after ? 1 : 0) {
                (current, successor) = (next, next.next(level))
            }
            passed(level, current)
        }
        return successor
    }

    private func makeEntry(
        height: Int, version: Version, _ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer?,
        _ note: UnsafeRawBufferPointer, isRewrite: Bool = false
    ) -> Entry {
        let header = Entry.Header(
            version: version, keyByteCount: UInt32(key.count), valueByteCount: UInt32(value?.count ?? 0),
            noteByteCount: UInt32(note.count), height: UInt8(height), isDelete: value == nil, isRewrite: isRewrite)
        let entry = Entry(address: allocate(Entry.linksOffset + 8 * height + key.count + (value?.count ?? 0) + note.count))
        entry.address.storeBytes(of: header, as: Entry.Header.self)
        for level in 0..<height { (entry.links + level).initialize(to: Atomic(nil)) }
        UnsafeMutableRawBufferPointer(mutating: entry.key).copyMemory(from: key)
        if let value { UnsafeMutableRawBufferPointer(mutating: entry.value).copyMemory(from: value) }
        UnsafeMutableRawBufferPointer(mutating: entry.note).copyMemory(from: note)
        return entry
    }

    /// Chunks double in size. An entry that would waste much of one gets an allocation of its own.
    private func allocate(_ wanted: Int) -> UnsafeMutableRawPointer {
        let count: Int = (wanted + 7) & ~7
        if count > free.count {
            let chunkByteCount: Int = min(max(byteCount, 1_024), Self.chunkByteCountMax)
            let size: Int = count > chunkByteCount / 4 ? count : chunkByteCount
            let chunk: UnsafeMutableRawPointer = .allocate(byteCount: size, alignment: 8)
            chunks.append(chunk)
            allocated.add(size, ordering: .relaxed)
            if size == count { return chunk }
            free = UnsafeMutableRawBufferPointer(start: chunk, count: size)
        }
        defer { free = UnsafeMutableRawBufferPointer(rebasing: free[count...]) }
        return free.baseAddress!
    }
}
