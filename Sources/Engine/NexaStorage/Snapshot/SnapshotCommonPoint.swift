// `incoming/COMMON`: the last LSN that the store's log shares with the node that sent the snapshot,
// as a little-endian u64. The snapshot alone cannot tell: it may end before the local log does
// although the sender has all of that log.

import NexaSystem

package enum SnapshotCommonPoint {
    static let name: String = "COMMON"

    /// Call it before `SnapshotInstaller.finish`, which syncs the directory.
    package static func write(_ lsn: LSN, directory: String, fileSystem: any FileSystem) throws(StorageError) {
        let path: String = Path.join(StoreLayout(directory: directory).incomingDirectory, name)
        if try fileSystem.exists(path) { try fileSystem.remove(path) }
        try fileSystem.writeNew(path, withUnsafeBytes(of: lsn.littleEndian) { Array($0) })
    }

    /// Nil if the snapshot was fetched by a version that did not write the file.
    static func read(_ layout: StoreLayout, fileSystem: any FileSystem) throws(StorageError) -> LSN? {
        let path: String = Path.join(layout.incomingDirectory, name)
        guard try fileSystem.exists(path) else { return nil }
        let bytes: [UInt8] = try fileSystem.readAll(path)
        return bytes.count == 8 ? bytes.withUnsafeBytes { LSN(littleEndian: $0.loadUnaligned(as: LSN.self)) } : nil
    }
}
