// A checkpoint that followers fetch, and the file reads that serve it. It lies in `DIR/checkpoints/<name>`, takes no additional
// space while the store still has its tables, and is removed by `remove`, or at the next start of the store.

import CSupport
import NexaSystem
import NexaWAL

/// A checkpoint on disk. Immutable; any number of threads may read it.
package final class Checkpoint: Sendable {
    package let manifest: CheckpointManifest
    private let layout: StoreLayout
    private let fileSystem: any FileSystem

    init(manifest: CheckpointManifest, layout: StoreLayout, fileSystem: any FileSystem) {
        self.manifest = manifest
        self.layout = layout
        self.fileSystem = fileSystem
    }

    /// Fills `buffer` from a place of a file, as far as the file goes, and answers how many bytes that are and their XXH3-64.
    package func read(
        file index: Int, at offset: UInt64, into buffer: UnsafeMutableRawBufferPointer
    ) throws(StorageError) -> (byteCount: Int, checksum: UInt64) {
        let file = try fileSystem.open(layout.path(ofFile: manifest.files[index].name), .read)
        defer { file.closeOrLog() }
        let count = try file.read(into: buffer, at: offset)
        return (count, nexa_xxh3(buffer.baseAddress, count, 0))
    }

    /// Removes it; what it shares with the store stays there.
    package func remove() throws(StorageError) {
        try Self.remove(layout, fileSystem: fileSystem)
    }

    package static func remove(_ layout: StoreLayout, fileSystem: any FileSystem) throws(StorageError) {
        // The marker is removed first: what a crash leaves is then not taken for a store.
        for directory in [layout.directory, layout.tableDirectory, layout.logDirectory] where try fileSystem.exists(directory) {
            let names = try fileSystem.list(directory)
            for name in names.filter({ ManifestFileName.marker($0) != nil })
                + names.filter({ ManifestFileName.marker($0) == nil })
            where SnapshotSwap.isOwnFile(name) {
                try fileSystem.remove(Path.join(directory, name))
            }
        }
        for directory in [layout.tableDirectory, layout.logDirectory, layout.directory] where try fileSystem.exists(directory) {
            if try fileSystem.list(directory).isEmpty { try fileSystem.removeDirectory(directory) }
        }
    }
}

extension Engine {
    /// Makes a checkpoint that followers can fetch, under a name that no other checkpoint has: a number, or `s` and a number.
    /// First set the retention floor for the follower that will go on from there: at `durableLSN`, which the checkpoint's
    /// point is not below.
    package func makeCheckpoint(named name: String) throws(StorageError) -> Checkpoint {
        try fileSystem.createDirectory(layout.checkpointsDirectory)
        let copy = StoreLayout(directory: Path.join(layout.checkpointsDirectory, name))
        do throws(StorageError) {
            let manifest = try checkpoint(into: copy.directory)
            return Checkpoint(manifest: manifest, layout: copy, fileSystem: fileSystem)
        } catch {
            IOErrorLog.attempt("removing a checkpoint") { () throws(StorageError) in
                try Checkpoint.remove(copy, fileSystem: fileSystem)
            }
            throw error
        }
    }

    /// Bytes of the checkpoint's tables that the store does not have any more: removing the checkpoint would free them.
    package func byteCountKept(by checkpoint: Checkpoint) -> UInt64 {
        let own = Set(views.load().view.version.allTables.map { $0.file.number })
        return checkpoint.manifest.files.reduce(0) { sum, file in
            file.tableNumber.map { own.contains($0) } ?? true ? sum : sum + file.byteCount
        }
    }

    /// Removes the files of a snapshot whose transfer was abandoned. None may be in progress.
    package func discardIncomingSnapshot() {
        let incoming = StoreLayout(directory: layout.incomingDirectory)
        IOErrorLog.attempt("removing an incomplete snapshot") { () throws(StorageError) in
            guard try !fileSystem.exists(Path.join(incoming.directory, SnapshotSwap.readyName)) else { return }
            try Checkpoint.remove(incoming, fileSystem: fileSystem)
        }
    }

    /// Checkpoints that an earlier run left behind. What cannot be removed stays.
    func removeCheckpoints() {
        let directory: String = layout.checkpointsDirectory
        let names: [String]? = IOErrorLog.attempt("removing a checkpoint") { () throws(StorageError) in
            try fileSystem.exists(directory) ? fileSystem.list(directory) : []
        }
        for name in names ?? [] where UInt64(name.dropFirst(name.hasPrefix("s") ? 1 : 0)) != nil {
            IOErrorLog.attempt("removing a checkpoint") { () throws(StorageError) in
                try Checkpoint.remove(StoreLayout(directory: Path.join(directory, name)), fileSystem: fileSystem)
            }
        }
    }
}

extension StoreLayout {
    /// Where a file of a checkpoint lies.
    package func path(ofFile name: String) -> String {
        Path.join(Self.tableNumber(name) == nil ? directory : tableDirectory, name)
    }
}
