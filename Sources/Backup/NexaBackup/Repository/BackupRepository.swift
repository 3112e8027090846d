// A repository of backups and archived WAL, in a directory or an object store:
//
//     NEXADB-BACKUPS                marks the repository and gives the version of its layout
//     backups/NAME.json             a backup (BackupManifest), which exists while this object does
//     objects/<2 digits>/<object>   the content of files, each stored once (BackupObject)
//     log/                          the WAL archive (SegmentName)
//
// Invariants: an object gets its key after its bytes were checked. A manifest is stored after all
// its objects are durable. An object is removed only when no manifest names it. An interrupted run
// therefore leaves complete backups and, in the staging directory, bytes that the next run reuses.

import Glibc
import NexaObjectStore
import NexaStorage
import NexaSystem

package struct BackupRepository: Sendable {
    static let markerName: String = "NEXADB-BACKUPS"
    static let marker: String = "nexadb backups, form 1\n"
    /// The manifest in the staging directory, which only the holder of the lock writes.
    static let manifestPartName: String = "manifest.json" + DirectoryStore.partSuffix
    private static let suffix: String = ".json"

    package let store: any ObjectStore

    package var location: String { store.location }

    func key(_ name: BackupName) -> String { "backups/" + name.text + Self.suffix }

    /// Held by whoever creates or removes backups. Readers need no lock: objects never change, and
    /// a manifest is removed before its objects. Neither does the archiver.
    package func lock() throws(BackupError) -> any FileLock {
        do throws(StorageError) {
            return try store.lock()
        } catch .locked(_, let holder) {
            throw .conflict("another command is using \(location)" + (holder.map { " (process \($0))" } ?? ""))
        } catch {
            throw .storage(error)
        }
    }

    func list(_ folder: String, after key: String? = nil) throws(BackupError) -> [StoredObject] {
        try BackupError.storing { () throws(StorageError) in try store.list(folder, after: key) }
    }

    // MARK: Backups

    /// The names of all backups, sorted.
    package func names() throws(BackupError) -> [BackupName] {
        try list("backups").filter { $0.key.hasSuffix(Self.suffix) }
            .compactMap { BackupName(String($0.key.dropFirst("backups/".count).dropLast(Self.suffix.count))) }.sorted()
    }

    package func manifest(_ name: BackupName) throws(BackupError) -> BackupManifest {
        let bytes: [UInt8]
        do throws(StorageError) {
            bytes = try store.readAll(key(name), byteCountMax: BackupManifest.byteCountMax)
        } catch .io(_, _, ENOENT) {
            throw .missing("there is no backup \(name) in \(location)")
        } catch {
            throw BackupError(reading: error, store.location(of: key(name)))
        }
        do throws(BackupManifest.Problem) {
            let manifest: BackupManifest = try BackupManifest(decoding: bytes)
            guard manifest.name == name else { throw .init(reason: "it is that of \(manifest.name)") }
            return manifest
        } catch {
            throw .damaged("\(store.location(of: key(name))) is damaged: \(error.reason)")
        }
    }

    /// All manifests that can be read, oldest first, and the errors of the others. A backup that is
    /// removed meanwhile is left out.
    package func manifests() throws(BackupError) -> (manifests: [BackupManifest], damage: [String]) {
        var (manifests, damage): ([BackupManifest], [String]) = ([], [])
        for name in try names() {
            do throws(BackupError) {
                manifests.append(try manifest(name))
            } catch .missing {
                continue
            } catch {
                if error.isUnreachable { throw error }
                damage.append(error.description)
            }
        }
        // By log position, not by time, because a clock can be set back.
        manifests.sort { left, right in
            let (first, second): (LogPoint, LogPoint) = (left.checkpoint.point, right.checkpoint.point)
            return (first.epoch, first.lsn, left.createdAt, left.name) < (second.epoch, second.lsn, right.createdAt, right.name)
        }
        return (manifests, damage)
    }

    /// Makes the backup exist, once its objects are durable.
    func commit(_ manifest: BackupManifest, from staging: Staging) throws(StorageError) {
        try store.sync(manifest.objects.map(\.key))
        let temporary: String = Path.join(staging.directory, Self.manifestPartName)
        if try staging.fileSystem.exists(temporary) { try staging.fileSystem.remove(temporary) }
        try staging.fileSystem.writeNew(temporary, manifest.encoded())
        try store.put(key(manifest.name), moving: temporary)
        try store.sync([key(manifest.name)])
    }

    // MARK: Objects

    /// The objects of `checkpoint` that are absent or have another length. Reads no content.
    func missingObjects(of checkpoint: CheckpointManifest) throws(BackupError) -> Set<BackupObject> {
        let lengths: [String: UInt64] = try objectLengths()
        return Set(checkpoint.files.map { BackupObject($0) }.filter { lengths[$0.key] != $0.byteCount })
    }

    private func objectLengths() throws(BackupError) -> [String: UInt64] {
        Dictionary(try list("objects").map { ($0.key, $0.byteCount) }) { first, _ in first }
    }

    /// Throws unless every object of the backups exists with its full length.
    func requireObjects(of manifests: [BackupManifest], otherwise outcome: String) throws(BackupError) {
        let lengths: [String: UInt64] = manifests.isEmpty ? [:] : try objectLengths()
        for manifest in manifests {
            guard let key = manifest.objects.filter({ lengths[$0.key] != $0.byteCount }).map(\.key).min() else { continue }
            throw .damaged(
                "\(store.location(of: key)) of backup \(manifest.name) is missing or has the wrong size: \(outcome); "
                    + "nexadb backup verify says more")
        }
    }

    /// How the stored object differs from what it should be; nil if it does not. Reads all of it.
    func mismatch(of object: BackupObject) throws(StorageError) -> String? {
        let file = CheckpointManifest.File(
            name: object.isTable ? StoreLayout.tableName(0) : object.name, byteCount: object.byteCount, digest: object.digest)
        return try object.mismatch(at: StoreView.layout.path(ofFile: file.name), StoreView([file], in: store))
    }

    /// Checks a complete part and makes it the object. If its content is wrong, removes the part
    /// and returns the reason.
    func admit(_ object: BackupObject, from staging: Staging) throws(StorageError) -> String? {
        let part: String = staging.path(object)
        if let reason = try object.mismatch(at: part, staging.fileSystem) {
            try staging.fileSystem.remove(part)
            return reason
        }
        try store.put(object.key, moving: part)
        return nil
    }
}

extension Staging {
    /// Where an object is while it is fetched.
    func path(_ object: BackupObject) -> String { Path.join(directory, object.name + DirectoryStore.partSuffix) }
}
