// The latest commit point, in a `ChecksummedFile` with the magic "NXCOMIT\n":
//
//      0  8  epoch       8  8  LSN       16  8  inode       24  8  creation time       big-endian
//
// It is never synced, so it is cheap enough to follow the commit point closely, and survives a crash
// of the process. `coordination` has an older one that survives a power cut. A torn file counts as
// absent.
//
// Like `OwnerFile` it names its own inode, but changes while the node runs. So it also gives away
// files that were copied back from a snapshot of the same run.

import NexaReplication
import NexaSystem
import NexaWire

package enum CommitPointFile {
    static let name = "commit-point"
    private static let file = ChecksummedFile(magic: "NXCOMIT\n")

    package static func load(
        directory: String, fileSystem: any FileSystem
    ) throws(StorageError) -> (position: LogPosition, isCopy: Bool)? {
        let path = Path.join(directory, name)
        guard try fileSystem.exists(path) else { return nil }
        let words: [UInt64] = try fileSystem.readAll(path, byteCountMax: 4096).withUnsafeBytes { bytes in
            guard let payload = file.payload(of: bytes), payload.count == 32 else { return [] }
            return (0..<4).map { payload.loadUnaligned(fromByteOffset: 8 * $0, as: UInt64.self).bigEndian }
        }
        guard !words.isEmpty else { return nil }
        let written = FileIdentity(inode: words[2], birthNanoseconds: words[3])
        return (LogPosition(epoch: words[0], lsn: words[1]), try !fileSystem.identity(of: path).isSameFile(as: written))
    }

    /// One caller at a time.
    /// - Parameter renews: Creates a new file, because `cp` keeps the inode of one that it overwrites.
    package static func store(
        _ position: LogPosition, renews: Bool, directory: String, fileSystem: any FileSystem
    ) throws(StorageError) {
        let path = Path.join(directory, name)
        let exists = try fileSystem.exists(path)
        if exists && renews { try fileSystem.remove(path) }
        let opened = try fileSystem.open(path, exists && !renews ? .readWrite : .createNew)
        let written = Result { () throws(StorageError) in
            let identity = try fileSystem.identity(of: path)
            let words = [position.epoch, position.lsn, identity.inode, identity.birthNanoseconds]
            try opened.write(file.encode { output in for word in words { output.appendBE(word) } })
        }
        try opened.close()
        try written.get()
    }
}
