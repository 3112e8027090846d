// Backs up one database: extracts it from the node's checkpoint, which is read in place, into the
// repository's staging directory. The tables are new, so nothing is shared with earlier backups,
// and an interrupted run is not resumed.

import NexaBlockingClient
import NexaObjectStore
import NexaReplication
import NexaStorage
import NexaSystem

extension BackupCreation {
    /// Puts the files of the database's checkpoint into the repository.
    mutating func extract(
        _ database: String, from snapshot: SnapshotManifest, into staging: Staging
    ) throws(Interruption) -> CheckpointManifest {
        let node = RemoteCheckpoint(source, snapshot, throttle)
        let (layout, fileSystem, repository) = (staging.extraction, staging.fileSystem, repository)
        defer { IOErrorLog.attempt("removing unfinished files", staging.removeExtraction) }
        do throws(BackupError) {
            try BackupError.storing { () throws(StorageError) in
                try staging.removeExtraction()
                for directory in [layout.directory, layout.tableDirectory] { try fileSystem.createDirectory(directory) }
            }
            let view = StoreView(snapshot.checkpoint.files, locate: { "\($0.name) of the node" }, open: node.open)
            let extraction = Extraction(
                selection: Selection(database: database, collection: nil), content: .withIndexes, source: view,
                checkpoint: snapshot.checkpoint, refusesReleased: true)
            var progress: BackupProgress = progress
            let (report, isInterrupted, before) = (report, isInterrupted, progress.fetchedByteCount)
            defer { self.progress.fetchedByteCount = before + view.readByteCount }
            let made = try extraction.run(into: layout, fileSystem, as: snapshot.storeUUID) { _ throws(BackupError) in
                if isInterrupted() { throw .interrupted }
                progress.fetchedByteCount = before + view.readByteCount
                report(progress)
            }
            for file in made.checkpoint.files {
                let object = BackupObject(file)
                let reason: String? = try BackupError.storing { () throws(StorageError) in
                    try fileSystem.rename(layout.path(ofFile: file.name), to: staging.path(object))
                    return try repository.admit(object, from: staging)
                }
                if let reason { throw .damaged("\(staging.path(object)) is not as it was written: \(reason)") }
            }
            return made.checkpoint
        } catch {
            throw node.interruption ?? .failed(error)
        }
    }
}

extension Staging {
    var extraction: StoreLayout { StoreLayout(directory: Path.join(directory, "nexadb-database")) }

    func removeExtraction() throws(StorageError) { try Checkpoint.remove(extraction, fileSystem: fileSystem) }
}

/// The files of a node's checkpoint, read with SNAPSHOT_GET.
///
/// `@unchecked Sendable`: files must be sendable, but an extraction uses them on one thread.
private final class RemoteCheckpoint: @unchecked Sendable {
    private struct Place {
        let file: Int
        let byteCount: UInt64
    }

    private final class RemoteFile: ReadableFile {
        private let checkpoint: RemoteCheckpoint
        private let place: Place

        init(_ checkpoint: RemoteCheckpoint, _ place: Place) { (self.checkpoint, self.place) = (checkpoint, place) }

        func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(StorageError) -> Int {
            try checkpoint.read(place, into: buffer, at: offset)
        }

        func byteCount() -> UInt64 { place.byteCount }
        func close() {}
    }

    private let source: any CheckpointSource
    private let id: UInt64
    private let places: [String: Place]
    private var throttle: Throttle
    /// Why a read has failed.
    private(set) var interruption: BackupCreation.Interruption?

    init(_ source: any CheckpointSource, _ snapshot: SnapshotManifest, _ throttle: Throttle) {
        (self.source, id, self.throttle) = (source, snapshot.id, throttle)
        places = Dictionary(
            uniqueKeysWithValues: snapshot.files.enumerated().map { ($1.name, Place(file: $0, byteCount: $1.byteCount)) })
    }

    @Sendable func open(_ file: CheckpointManifest.File) -> any ReadableFile { RemoteFile(self, places[file.name]!) }

    private func read(_ place: Place, into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(StorageError) -> Int {
        let wanted = Int(min(UInt64(buffer.count), place.byteCount - min(offset, place.byteCount)))
        var count: Int = 0
        while count < wanted {
            let byteCount = UInt64(min(wanted - count, throttle.pieceByteCount(atMost: BackupCreation.pieceByteCount)))
            Throttle.sleep(throttle.delay(now: .now))
            throttle.take(byteCount, now: .now)
            let get = SnapshotGet(id: id, file: place.file, offset: offset + UInt64(count), byteCount: byteCount)
            do throws(BackupCreation.Interruption) {
                try BackupCreation.connected { () throws(ClientError) in try source.ask(get) }
                let bytes: [UInt8] = try BackupCreation.receive(get, from: source)
                UnsafeMutableRawBufferPointer(rebasing: buffer[count...]).copyBytes(from: bytes)
                count += bytes.count
            } catch {
                interruption = error
                throw .closed
            }
        }
        return count
    }
}
