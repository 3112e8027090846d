// A `DirectoryOwner` in a `ChecksummedFile` with the magic "NXOWNER\n". The record names the inode
// of its own file, so a copy gives itself away. Every start writes a new file: an older one that is
// copied over it, or that rsync would skip as unchanged, then names the wrong inode too.

import NexaReplication
import NexaSystem
import NexaWire

package enum OwnerFile {
    static let name = "owner"
    private static let file = ChecksummedFile(magic: "NXOWNER\n")

    /// Nil if there is no file.
    package static func load(
        directory: String, fileSystem: any FileSystem
    ) throws(StorageError) -> (record: DirectoryOwner, isCopy: Bool)? {
        let path = Path.join(directory, name)
        guard try fileSystem.exists(path) else { return nil }
        guard let record = try fileSystem.readAll(path, byteCountMax: 64 << 10).withUnsafeBytes(decode) else {
            throw .corruption(
                Corruption(
                    file: path, offset: 0, reason: "it is not a valid record of the directory's owner",
                    remedy: "Remove the file, if this is the directory on which the node last ran"))
        }
        return (record, try !fileSystem.identity(of: path).isSameFile(as: record.file))
    }

    /// Returns when the record survives a power cut.
    package static func store(_ setup: NodeSetup, directory: String, fileSystem: any FileSystem) throws(StorageError) {
        let path = Path.join(directory, name)
        let temporary = path + ".new"
        if try fileSystem.exists(temporary) { try fileSystem.remove(temporary) }
        let created = try fileSystem.open(temporary, .createNew)
        let written = Result { () throws(StorageError) in
            let record = DirectoryOwner(setup, file: try fileSystem.identity(of: temporary))
            try created.write(file.encode { record.value.encode(into: $0) })
            try created.sync()
        }
        try created.close()
        try written.get()
        try fileSystem.rename(temporary, to: path)
        try fileSystem.syncDirectory(directory)
    }

    /// Nil unless the bytes are a whole record. Pure and total.
    package static func decode(_ bytes: UnsafeRawBufferPointer) -> DirectoryOwner? {
        file.payload(of: bytes).flatMap { try? DirectoryOwner(decoding: $0) }
    }
}

extension File {
    /// Writes from the start of the file.
    func write(_ bytes: [UInt8]) throws(StorageError) {
        try bytes.withUnsafeBytes { buffer in Result { () throws(StorageError) in try write(buffer, at: 0) } }.get()
    }
}
