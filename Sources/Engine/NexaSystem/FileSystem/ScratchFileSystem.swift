/// A file system over another one that is only read: what is written, renamed and removed stays in memory and is seen only
/// through this one. With it a store is opened for inspection, and nothing of it changes.
///
///     path ──► entry ──► gone
///                   ├──► pages that were written, over the file below
///                   └──► none: the file below of that name
package final class ScratchFileSystem: FileSystem {
    private let below: any FileSystem
    private let lock = NexaLock()
    /// Files that differ from those below; nil: the name was removed. Guarded by `lock`.
    nonisolated(unsafe) private var entries: [String: ScratchFile?] = [:]

    package init(over below: any FileSystem) { self.below = below }

    private func find(_ path: String) throws(StorageError) -> ScratchFile {
        if let entry = lock.withLock({ entries[path] }) {
            guard let file = entry else { throw .io(operation: "open", path: path, errno: 2) }
            return file
        }
        return ScratchFile(path, over: try below.open(path, .read))
    }

    private func set(_ path: String, _ file: ScratchFile?) { lock.withLock { entries[path] = .some(file) } }

    package func open(_ path: String, _ mode: OpenMode) throws(StorageError) -> any File {
        switch mode {
        case .read:
            return try find(path)
        case .readWrite:
            let file = try find(path)
            set(path, file)
            return file
        case .createNew:
            guard try !exists(path) else { throw .io(operation: "create", path: path, errno: 17) }
            let file = ScratchFile(path, over: nil)
            set(path, file)
            return file
        }
    }

    package func rename(_ from: String, to: String) throws(StorageError) {
        set(to, try find(from))
        set(from, nil)
    }

    package func remove(_ path: String) throws(StorageError) {
        guard try exists(path) else { throw .io(operation: "remove", path: path, errno: 2) }
        set(path, nil)
    }

    package func removeDirectory(_ path: String) throws(StorageError) {}

    package func link(_ existing: String, to: String) throws(StorageError) { set(to, try find(existing)) }

    package func createDirectory(_ path: String) throws(StorageError) {}

    package func list(_ directory: String) throws(StorageError) -> [String] {
        var names = Set(try below.exists(directory) ? below.list(directory) : [])
        lock.withLock {
            for (path, file) in entries where Path.directory(of: path) == directory {
                if file == nil { names.remove(Path.name(of: path)) } else { names.insert(Path.name(of: path)) }
            }
        }
        return names.sorted()
    }

    package func exists(_ path: String) throws(StorageError) -> Bool {
        if let entry = lock.withLock({ entries[path] }) { return entry != nil }
        return try below.exists(path)
    }

    /// That of the file below: a file that exists only in memory has none.
    package func identity(of path: String) throws(StorageError) -> FileIdentity { try below.identity(of: path) }

    package func byteCount(of path: String) throws(StorageError) -> UInt64 { try find(path).byteCount() }

    package func syncDirectory(_ path: String) throws(StorageError) {}

    /// Locks nothing: a caller that inspects a store takes its lock in the file system below.
    package func lockFile(_ path: String) throws(StorageError) -> any FileLock { NoLock() }

    package func freeByteCount(_ directory: String) -> UInt64 { 0 }

    private final class NoLock: FileLock {
        func release() {}
    }
}

/// A file of which only the pages that were written take memory.
private final class ScratchFile: File {
    private static let pageByteCount: UInt64 = 64 << 10

    let path: String
    private let below: (any File)?
    private let lock = NexaLock()
    nonisolated(unsafe) private var pages: [UInt64: [UInt8]] = [:]  // guarded by `lock`
    nonisolated(unsafe) private var length: UInt64?  // guarded by `lock`; nil: that of the file below

    init(_ path: String, over below: (any File)?) {
        self.path = path
        self.below = below
        length = below == nil ? 0 : nil
    }

    func byteCount() throws(StorageError) -> UInt64 {
        if let length = lock.withLock({ length }) { return length }
        return try below!.byteCount()
    }

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(StorageError) -> Int {
        let end = min(try byteCount(), offset + UInt64(buffer.count))
        guard offset < end else { return 0 }
        var position = offset
        while position < end {
            let page = position / Self.pageByteCount
            let next = min((page + 1) * Self.pageByteCount, end)
            let target = UnsafeMutableRawBufferPointer(rebasing: buffer[Int(position - offset)..<Int(next - offset)])
            if let bytes = lock.withLock({ pages[page] }) {
                let start = Int(position - page * Self.pageByteCount)
                bytes.withUnsafeBytes {
                    target.copyMemory(from: UnsafeRawBufferPointer(rebasing: $0[start..<start + target.count]))
                }
            } else {
                try readBelow(into: target, at: position)
            }
            position = next
        }
        return Int(end - offset)
    }

    /// Zeros where the file below ends.
    private func readBelow(into target: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(StorageError) {
        let count = try below?.read(into: target, at: offset) ?? 0
        UnsafeMutableRawBufferPointer(rebasing: target[count...]).initializeMemory(as: UInt8.self, repeating: 0)
    }

    func write(_ bytes: UnsafeRawBufferPointer, at offset: UInt64) throws(StorageError) {
        let end = offset + UInt64(bytes.count)
        let before = try byteCount()
        var position = offset
        while position < end {
            let page = position / Self.pageByteCount
            let next = min((page + 1) * Self.pageByteCount, end)
            var content = lock.withLock { pages[page] } ?? []
            if content.isEmpty {
                content = [UInt8](repeating: 0, count: Int(Self.pageByteCount))
                let result = content.withUnsafeMutableBytes { target in
                    Result { () throws(StorageError) in try readBelow(into: target, at: page * Self.pageByteCount) }
                }
                try result.get()
            }
            let start = Int(position - page * Self.pageByteCount)
            content.replaceSubrange(
                start..<start + Int(next - position), with: bytes[Int(position - offset)..<Int(next - offset)])
            lock.withLock { pages[page] = content }
            position = next
        }
        lock.withLock { length = max(before, end) }
    }

    func sync() throws(StorageError) {}

    func preallocate(_ byteCount: UInt64) throws(StorageError) {
        let before = try self.byteCount()
        lock.withLock { length = max(before, byteCount) }
    }

    /// Nothing to close: the content stays in memory and is found again by its name.
    func close() {}
}
