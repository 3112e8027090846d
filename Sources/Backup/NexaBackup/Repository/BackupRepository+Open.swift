import Glibc
import NexaObjectStore
import NexaSystem

extension BackupRepository {
    private static let encryptedPrefix: [UInt8] = Array("NXCRYPT\n".utf8)
    private static let folders: [String] = ["backups", "objects", "incoming"]

    /// The store of a directory or URL. Sends no request.
    package static func store(at location: String, _ options: ObjectStores.Options) throws(BackupError) -> any ObjectStore {
        do throws(ObjectStores.Misconfiguration) {
            return try ObjectStores.open(location, options)
        } catch {
            throw .refused(error.description)
        }
    }

    /// Opens a repository that exists.
    package static func open(_ store: any ObjectStore) throws(BackupError) -> BackupRepository {
        let marker: [UInt8]
        do throws(StorageError) {
            marker = try store.readAll(markerName, byteCountMax: 4096)
        } catch .io(_, _, ENOENT), .io(_, _, ENOTDIR) {
            throw .missing("\(store.location) holds no backups (there is no \(markerName) in it)")
        } catch {
            throw .storage(error)
        }
        if marker.starts(with: encryptedPrefix) {
            throw .refused("\(store.location) is encrypted: give its key with --key-file or backup-key-file")
        }
        guard marker == Array(Self.marker.utf8) else {
            throw .refused("\(store.location(of: markerName)) has an unknown format: is it from a newer version?")
        }
        return BackupRepository(store: store)
    }

    /// Opens the repository, or creates it if the location is missing or empty. The members of a
    /// cluster may do so at the same time.
    /// - Parameter fileSystem: that of a store in a directory.
    package static func openOrCreate(
        _ store: any ObjectStore, fileSystem: any FileSystem = PosixFileSystem()
    ) throws(BackupError) -> BackupRepository {
        do throws(BackupError) { return try open(store) } catch .missing {}
        let isRemote: Bool = ObjectStores.isRemote(store.location)
        if !isRemote { try BackupError.making(store.location, fileSystem) }
        try BackupError.storing { () throws(StorageError) in
            guard isRemote ? try store.list("").isEmpty : try isUnused(store.location, fileSystem) else { return }
            for folder in isRemote ? [] : folders { try fileSystem.createDirectory(store.location(of: folder)) }
            try store.put(markerName, Array(marker.utf8))
        }
        do throws(BackupError) {
            return try open(store)
        } catch .missing {
            throw .refused("\(store.location) is not empty and holds no backups: name another \(isRemote ? "path" : "directory")")
        }
    }

    /// Whether the directory has only what an interrupted creation leaves.
    private static func isUnused(_ directory: String, _ fileSystem: any FileSystem) throws(StorageError) -> Bool {
        func isPart(_ name: String) -> Bool { name.hasSuffix(DirectoryStore.partSuffix) }
        let names: [String] = try fileSystem.list(directory)
        guard names.allSatisfy({ $0 == "lost+found" || folders.contains($0) || ($0.hasPrefix(markerName) && isPart($0)) }) else {
            return false
        }
        guard names.contains("incoming") else { return true }
        return try fileSystem.list(Path.join(directory, "incoming")).allSatisfy { $0 == markerName || isPart($0) }
    }
}
