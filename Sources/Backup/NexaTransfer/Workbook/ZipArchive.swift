import CMinizip
import NexaWire

/// Reads the entries of a ZIP archive as streams, one at a time. Used by one thread.
final class ZipArchive {
    /// The name of the archive for messages.
    let name: String
    private let handle: unzFile
    /// The open entry, and the number of its bytes that were not read yet.
    private(set) var entry = ""
    private(set) var remainingByteCount: UInt64 = 0

    init(_ file: InputFile) throws(TransferError) {
        // By the descriptor, because a copy of standard input has no name.
        guard let handle = unzOpen64("/proc/self/fd/\(file.descriptor)") else {
            throw .unusable("\(file.name) is truncated or corrupt: the directory of its ZIP archive cannot be read")
        }
        name = file.name
        self.handle = handle
    }

    deinit { unzClose(handle) }

    /// Opens an entry, whose name is compared without case; false if there is none.
    func open(_ path: String) throws(TransferError) -> Bool {
        unzCloseCurrentFile(handle)
        entry = path
        // Some Windows programs separate the folders in a name with backslashes.
        let names = [path, String(path.map { $0 == "/" ? "\\" : $0 })]
        guard names.contains(where: { unzLocateFile(handle, $0, 2) == UNZ_OK }) else { return false }
        var info = unz_file_info64()
        guard unzGetCurrentFileInfo64(handle, &info, nil, 0, nil, 0, nil, 0) == UNZ_OK, info.flag & 1 == 0,
            unzOpenCurrentFile(handle) == UNZ_OK
        else { throw corrupt("it is encrypted, or its header or compression is unknown") }
        remainingByteCount = UInt64(info.uncompressed_size)
        return true
    }

    /// Reads from the open entry and returns the number of bytes, 0 at its end. The last bytes come only if the checksum matches.
    func read(into room: UnsafeMutableRawBufferPointer) throws(TransferError) -> Int {
        if remainingByteCount == 0 { return 0 }
        let count = unzReadCurrentFile(handle, room.baseAddress, UInt32(room.count))
        guard count > 0, UInt64(count) <= remainingByteCount else { throw corrupt("it cannot be decompressed") }
        remainingByteCount -= UInt64(count)
        if remainingByteCount == 0 && unzCloseCurrentFile(handle) != UNZ_OK { throw corrupt("checksum mismatch") }
        return Int(count)
    }

    /// Reads the open entry to its end, to verify its checksum.
    func verify() throws(TransferError) {
        let room = UnsafeMutableRawBufferPointer.allocate(byteCount: 64 << 10, alignment: 16)
        defer { room.deallocate() }
        while try read(into: room) > 0 {}
    }

    /// The error for a fault in the open entry.
    func corrupt(_ reason: String) -> TransferError {
        .unusable("\(name) is corrupt: \(printable(entry, characterCountMax: 100)): \(reason)")
    }
}
