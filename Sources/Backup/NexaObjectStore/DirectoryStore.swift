import Glibc
import NexaSystem

/// Objects as files below a directory, on a local or a network file system.
///
/// `LOCK` and `incoming/` are its own. An interrupted `put` leaves `KEY.<random>.part`, which is
/// listed like an object, so that its owner can remove it.
package final class DirectoryStore: ObjectStore {
    package static let partSuffix: String = ".part"
    /// A large object is written back in pieces, so that its sync does not delay commits on this disk.
    private static let pieceByteCount: Int = 1 << 20

    package let location: String
    package let fileSystem: any FileSystem

    package init(_ directory: String, fileSystem: any FileSystem) {
        location = directory
        self.fileSystem = fileSystem
    }

    package func list(_ folder: String, after: String?) throws(StorageError) -> [StoredObject] {
        var objects: [StoredObject] = []
        try collect(folder, after: after ?? "", into: &objects)
        return objects.sorted { $0.key.utf8.lexicographicallyPrecedes($1.key.utf8) }
    }

    private func collect(_ folder: String, after: String, into objects: inout [StoredObject]) throws(StorageError) {
        let names: [String]
        do throws(StorageError) {
            names = try fileSystem.list(folder.isEmpty ? location : location(of: folder))
        } catch {
            guard case .io(_, _, ENOENT) = error, try fileSystem.exists(location) else { throw error }
            return
        }
        for name in names where name != "lost+found" {
            let key: String = folder.isEmpty ? name : folder + "/" + name
            // "0" follows "/", so this skips a folder only if all of its keys are too early.
            guard after.utf8.lexicographicallyPrecedes((key + "0").utf8) else { continue }
            if try isFolder(key) {
                try collect(key, after: after, into: &objects)
            } else if after.utf8.lexicographicallyPrecedes(key.utf8), let byteCount = try byteCount(of: key) {
                objects.append(StoredObject(key: key, byteCount: byteCount))
            }
        }
    }

    /// `FileSystem` has no file types: only a directory can be listed. One that cannot be read is
    /// an error, or the listing would silently lack its objects.
    private func isFolder(_ key: String) throws(StorageError) -> Bool {
        do throws(StorageError) {
            _ = try fileSystem.list(location(of: key))
            return true
        } catch .io(_, _, ENOTDIR), .io(_, _, ENOENT) {
            return false
        }
    }

    package func byteCount(of key: String) throws(StorageError) -> UInt64? {
        do throws(StorageError) {
            return try fileSystem.byteCount(of: location(of: key))
        } catch .io(_, _, ENOENT), .io(_, _, ENOTDIR) {
            return nil
        }
    }

    package func open(_ key: String) throws(StorageError) -> any ReadableFile { try fileSystem.open(location(of: key), .read) }

    package func put(_ key: String, _ bytes: UnsafeRawBufferPointer) throws(StorageError) {
        let path: String = location(of: key)
        let part: String = path + "." + Hex.string(.random(in: 0 ... .max)) + Self.partSuffix
        try createFolders(of: key)
        do throws(StorageError) {
            try write(bytes, to: part)
            try fileSystem.rename(part, to: path)
        } catch {
            fileSystem.removeOrLog(part)
            throw error
        }
        try fileSystem.syncDirectory(Path.directory(of: path))
    }

    private func write(_ bytes: UnsafeRawBufferPointer, to path: String) throws(StorageError) {
        let file: any File = try fileSystem.open(path, .createNew)
        defer { file.closeOrLog() }
        for start in stride(from: 0, to: bytes.count, by: Self.pieceByteCount) {
            let end: Int = min(start + Self.pieceByteCount, bytes.count)
            try file.write(UnsafeRawBufferPointer(rebasing: bytes[start..<end]), at: UInt64(start))
            if end < bytes.count { try file.writeBack(UInt64(start)..<UInt64(end)) }
        }
        try file.sync()
        try file.close()
    }

    package func put(_ key: String, moving path: String) throws(StorageError) {
        try createFolders(of: key)
        try fileSystem.rename(path, to: location(of: key))
    }

    /// Never creates the store's own directory: it may be a mount point that is gone.
    private func createFolders(of key: String) throws(StorageError) {
        var parent: String = location
        for name in key.split(separator: "/").dropLast() {
            let folder: String = Path.join(parent, String(name))
            if try !fileSystem.exists(folder) {
                try fileSystem.createDirectory(folder)
                try fileSystem.syncDirectory(parent)
            }
            parent = folder
        }
    }

    package func remove(_ keys: [String]) throws(StorageError) {
        for key in keys {
            do throws(StorageError) { try fileSystem.remove(location(of: key)) } catch .io(_, _, ENOENT) {}
        }
    }

    /// Also syncs the folders above, whose creator may have died before it did.
    package func sync(_ keys: [String]) throws(StorageError) {
        var folders: Set<String> = []
        for key in keys {
            var folder: String = location
            folders.insert(folder)
            for name in key.split(separator: "/").dropLast() {
                folder = Path.join(folder, String(name))
                folders.insert(folder)
            }
        }
        for folder in folders.sorted(by: >) where try fileSystem.exists(folder) { try fileSystem.syncDirectory(folder) }
    }

    package func lock() throws(StorageError) -> any FileLock { try fileSystem.lockFile(location(of: "LOCK")) }

    package func staging() throws(StorageError) -> Staging {
        let directory: String = location(of: "incoming")
        if try !fileSystem.exists(directory) { try fileSystem.createDirectory(directory) }
        return Staging(directory: directory, fileSystem: fileSystem)
    }

    package func cancel() {}
}
