/// How a file is opened.
package enum OpenMode: Sendable {
    /// An existing file, for reading.
    case read
    /// A file that must not exist yet, for reading and writing.
    case createNew
    /// An existing file, for reading and writing.
    case readWrite
}

/// One read of a batch. `@unchecked Sendable`: the buffer belongs to whoever executes the read.
package struct FileRead: @unchecked Sendable {
    /// The most reads in a batch.
    package static let batchCountMax: Int = 128

    package let file: any File
    package let buffer: UnsafeMutableRawBufferPointer
    package let offset: UInt64

    package init(_ file: any File, into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) {
        self.file = file
        self.buffer = buffer
        self.offset = offset
    }

    /// Reads synchronously, and returns whether the buffer was filled. If not, the caller repeats the
    /// read with `File.read`, which throws the cause.
    func execute() -> Bool { (try? file.read(into: buffer, at: offset)) == buffer.count }

    /// `FileSystem.readCached` with one call each. Gives up at the first read that needs the disk.
    static func executeCached(_ reads: [FileRead], completion: (Int, Bool) -> Void) {
        var isComplete = true
        for (place, read) in reads.enumerated() {
            isComplete = isComplete && read.file.readCached(into: read.buffer, at: read.offset)
            completion(place, isComplete)
        }
    }
}

/// How a file system executes a batch of reads.
package enum ReadMethod: String, Sendable {
    case ioUring = "io_uring"
    case threads
    case sequential
}

/// Tells a file from a copy of it. A rename within the file system does not change it.
package struct FileIdentity: Hashable, Sendable {
    package var inode: UInt64
    /// The creation time since 1970; 0 where the file system or the kernel reports none.
    package var birthNanoseconds: UInt64

    package init(inode: UInt64, birthNanoseconds: UInt64) {
        self.inode = inode
        self.birthNanoseconds = birthNanoseconds
    }
}

/// The only way from the engine to a disk. Three implementations: `PosixFileSystem`, and in NexaTestKit `CrashFileSystem` (in
/// memory, forgets what was not synced) and `FaultFileSystem` (fails by rule).
///
/// What survives a power cut, and the engine relies on nothing more: bytes of a file after its `sync`, and names in a directory
/// after its `syncDirectory`. A new file needs both. All calls are safe from any thread.
///
/// Every operation can fail. Batched and cached reads report that as an unfilled buffer, and the
/// caller then gets the cause from `File.read`; so does the read that follows a failed hint.
package protocol FileSystem: AnyObject, Sendable {
    func open(_ path: String, _ mode: OpenMode) throws(StorageError) -> any File
    /// Opens a file whose reads bypass the page cache, where the file system supports that.
    func openDirect(_ path: String) throws(StorageError) -> any ReadableFile
    /// Replaces `to` atomically if it exists.
    func rename(_ from: String, to: String) throws(StorageError)
    func remove(_ path: String) throws(StorageError)
    /// Removes an empty directory.
    func removeDirectory(_ path: String) throws(StorageError)
    /// A second name for the same bytes; fails if `to` exists.
    func link(_ existing: String, to: String) throws(StorageError)
    /// Creates the directory, readable by its owner only; does nothing when it is there already.
    func createDirectory(_ path: String) throws(StorageError)
    /// The names in a directory, sorted, without `.` and `..`.
    func list(_ directory: String) throws(StorageError) -> [String]
    /// False only if the path is known to be absent; throws if that cannot be determined.
    func exists(_ path: String) throws(StorageError) -> Bool
    func identity(of path: String) throws(StorageError) -> FileIdentity
    /// As `remove`, for a file of many mebibytes: the disk is given its blocks back piece by piece, so that commits do not have
    /// to wait for all of them. A file that has other names is kept whole under those.
    func removeLarge(_ path: String) throws(StorageError)
    func byteCount(of path: String) throws(StorageError) -> UInt64
    /// Makes creations, renames and removals in this directory durable.
    func syncDirectory(_ path: String) throws(StorageError)
    /// Holds the path, which is created if needed, until the lock is released or the process ends.
    func lockFile(_ path: String) throws(StorageError) -> any FileLock
    /// Bytes that this process may still write there; 0 if the file system reports no sizes.
    func freeByteCount(_ directory: String) throws(StorageError) -> UInt64
    /// The size of the volume that holds the directory; 0 if the file system reports no sizes.
    func volumeByteCount(_ directory: String) throws(StorageError) -> UInt64
    /// Executes reads of its own files in any order, and returns when none is in flight. Calls
    /// `completion` on this thread once for each, with its place and whether its buffer was filled.
    func read(_ reads: [FileRead], completion: (Int, Bool) -> Void)
    /// The same without waiting for a disk, as `File.readCached`.
    func readCached(_ reads: [FileRead], completion: (Int, Bool) -> Void)
    var readMethod: ReadMethod { get }
}

/// The reading half of an open file.
package protocol ReadableFile: AnyObject, Sendable {
    /// Fills the buffer from `offset` and answers how many bytes it got: short only at the end of the file.
    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(StorageError) -> Int
    func byteCount() throws(StorageError) -> UInt64
    /// Closes the file, also if it throws; other calls then throw `closed`, and this one does nothing.
    /// Unsynced bytes stay unsynced. An error counts as that of a `sync`, as NFS reports it here.
    func close() throws(StorageError)
}

/// An open file. Reads and writes name their offset, so one file can be shared by many threads.
package protocol File: ReadableFile {
    var path: String { get }
    /// Fills the buffer from `offset` without waiting for a disk. False: not all of it is in memory, or that is not known.
    func readCached(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) -> Bool
    /// Turns off the kernel's read-ahead, and reports reads that wait to `DiskWait`.
    func adviseRandomAccess()
    /// Starts to read these bytes into the page cache, without waiting for them. A hint.
    func readAhead(_ range: Range<UInt64>)
    /// Writes all bytes or throws; after an error any part of them may be there.
    func write(_ bytes: UnsafeRawBufferPointer, at offset: UInt64) throws(StorageError)
    /// Returns when the disk has taken these bytes, which were written. Large writes do this piece
    /// by piece: if a `sync` at the end handed over all of them at once, every commit would have to
    /// wait for that. This does not make the bytes durable. An error counts as that of a `sync`:
    /// Linux reports a failed write-back once, to whichever of the two calls comes first.
    func writeBack(_ range: Range<UInt64>) throws(StorageError)
    /// Returns when everything written so far survives a power cut. After an error the file must not be trusted or synced again:
    /// the system may have dropped the bytes and forgotten the error.
    func sync() throws(StorageError)
    /// Makes the file at least this long: the disk has room for the new part, which reads as zeros. Not synced.
    func preallocate(_ byteCount: UInt64) throws(StorageError)
    /// Writes zeros to a part that reads as zeros already. Later writes there then change no metadata, and their `sync` is
    /// cheaper. An error counts as that of a `sync`.
    func writeZeros(_ range: Range<UInt64>) throws(StorageError)
    /// Frees the end of a file that is longer than this. Not synced; a file system may also keep it.
    func truncate(to byteCount: UInt64) throws(StorageError)
}

extension File {
    package func readCached(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) -> Bool { false }
    package func adviseRandomAccess() {}
    package func readAhead(_ range: Range<UInt64>) {}
    package func writeBack(_ range: Range<UInt64>) throws(StorageError) {}
    package func writeZeros(_ range: Range<UInt64>) throws(StorageError) {}
    package func truncate(to byteCount: UInt64) throws(StorageError) {}
}

package protocol FileLock: AnyObject, Sendable {
    /// Closes the lock's descriptor, which releases the lock whatever `close` returns.
    func release()
}

extension FileSystem {
    package func openDirect(_ path: String) throws(StorageError) -> any ReadableFile { try open(path, .read) }
    package func removeLarge(_ path: String) throws(StorageError) { try remove(path) }
    package func volumeByteCount(_ directory: String) throws(StorageError) -> UInt64 { 0 }
    package var readMethod: ReadMethod { .sequential }

    package func read(_ reads: [FileRead], completion: (Int, Bool) -> Void) {
        for (place, read) in reads.enumerated() { completion(place, read.execute()) }
    }

    package func readCached(_ reads: [FileRead], completion: (Int, Bool) -> Void) {
        FileRead.executeCached(reads, completion: completion)
    }

    /// The whole of a file that is known to be small.
    package func readAll(_ path: String, byteCountMax: Int = 1 << 30) throws(StorageError) -> [UInt8] {
        let file = try open(path, .read)
        defer { file.closeOrLog() }
        let byteCount = try file.byteCount()
        guard byteCount <= UInt64(byteCountMax) else {
            throw .tooLarge(what: path, byteCount: Int(clamping: byteCount), limit: byteCountMax)
        }
        var bytes = [UInt8](repeating: 0, count: Int(byteCount))
        let result = bytes.withUnsafeMutableBytes { buffer in
            Result { () throws(StorageError) in try file.read(into: buffer, at: 0) }
        }
        bytes.removeLast(bytes.count - (try result.get()))
        return bytes
    }

    /// Creates a file with this content, durable except for its name: `syncDirectory` follows.
    package func writeNew(_ path: String, _ bytes: [UInt8]) throws(StorageError) {
        let file = try open(path, .createNew)
        defer { file.closeOrLog() }
        try bytes.withUnsafeBytes { buffer in Result { () throws(StorageError) in try file.write(buffer, at: 0) } }.get()
        try file.sync()
        try file.close()
    }

    /// Gives a file this content, durably: after a crash it is the old or the new one, whole. Bytes whose sync failed never get
    /// the name, so what is read under it is on disk.
    package func replace(_ path: String, with bytes: [UInt8]) throws(StorageError) {
        let temporary = path + ".new"
        if try exists(temporary) { try remove(temporary) }
        try writeNew(temporary, bytes)
        try rename(temporary, to: path)
        try syncDirectory(Path.directory(of: path))
    }
}

/// Path arithmetic; the engine's paths never end in a slash.
package enum Path {
    package static func join(_ directory: String, _ name: String) -> String {
        directory.hasSuffix("/") ? directory + name : directory + "/" + name
    }

    package static func directory(of path: String) -> String {
        guard let slash = path.lastIndex(of: "/") else { return "." }
        return slash == path.startIndex ? "/" : String(path[..<slash])
    }

    package static func name(of path: String) -> String {
        guard let slash = path.lastIndex(of: "/") else { return path }
        return String(path[path.index(after: slash)...])
    }
}
