// The latest commit point, in a `ChecksummedFile` with the magic "NXCOMIT\n": epoch and LSN, 8 bytes
// each, big-endian. It is overwritten in place and never synced, so it is cheap enough to follow the
// commit point closely, and survives a crash of the process. `coordination` has an older one that
// survives a power cut. A torn file counts as absent.

import NexaSystem
import NexaWire

package enum CommitPointFile {
    static let name = "commit-point"
    private static let file = ChecksummedFile(magic: "NXCOMIT\n")

    package static func load(directory: String, fileSystem: any FileSystem) throws(StorageError) -> LogPosition? {
        let path = Path.join(directory, name)
        guard try fileSystem.exists(path) else { return nil }
        return try fileSystem.readAll(path, byteCountMax: 4096).withUnsafeBytes { bytes in
            guard let payload = file.payload(of: bytes), payload.count == 16 else { return nil }
            return LogPosition(
                epoch: payload.loadUnaligned(as: UInt64.self).bigEndian,
                lsn: payload.loadUnaligned(fromByteOffset: 8, as: UInt64.self).bigEndian)
        }
    }

    /// One caller at a time.
    package static func store(_ position: LogPosition, directory: String, fileSystem: any FileSystem) throws(StorageError) {
        let path = Path.join(directory, name)
        let bytes = file.encode { output in
            withUnsafeBytes(of: (position.epoch.bigEndian, position.lsn.bigEndian)) { output.append($0) }
        }
        let opened = try fileSystem.open(path, try fileSystem.exists(path) ? .readWrite : .createNew)
        let written = Result { () throws(StorageError) in try opened.write(bytes) }
        try opened.close()
        try written.get()
    }
}
