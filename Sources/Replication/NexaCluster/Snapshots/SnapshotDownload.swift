// The disk side of one snapshot transfer. `begin`, `write` and `close` run on the snapshot worker;
// the other members may be used from any thread.

import NIOCore
import NexaReplication
import NexaStorage
import NexaSystem
import Synchronization

final class SnapshotDownload: Sendable {
    enum Progress: Sendable {
        case needs([SnapshotGet])
        case complete
        case failed(String)
        case lacksSpace(String)
    }

    private static let chunkByteCount = 1 << 20

    let session: SessionID
    let manifest: SnapshotManifest
    /// The records after this LSN go to a rollback file when the snapshot replaces the store.
    private let commonLSN: LSN?
    nonisolated(unsafe) private var installer: SnapshotInstaller?  // confined to the worker
    private let present = Atomic<UInt64>(0)
    private let isClaimed = Atomic<Bool>(false)

    init(session: SessionID, manifest: SnapshotManifest, commonLSN: LSN?) {
        self.session = session
        self.manifest = manifest
        self.commonLSN = commonLSN
    }

    var presentByteCount: UInt64 { present.load(ordering: .relaxed) }

    /// Returns true to the first caller only, so a transfer is either aborted or committed. A node
    /// that aborts keeps acknowledging records, which a committed snapshot would discard at the next
    /// start.
    func claimOutcome() -> Bool { !isClaimed.exchange(true, ordering: .acquiringAndReleasing) }

    func begin(_ engine: Engine, directory: String, fileSystem: any FileSystem) -> Progress {
        do {
            let installer = try SnapshotInstaller.begin(
                directory: directory, fileSystem: fileSystem, manifest: manifest.checkpoint, engine: engine)
            do throws(StorageError) {
                try engine.admitSnapshot(byteCount: manifest.files.reduce(0) { $0 + $1.byteCount } - installer.presentByteCount)
            } catch {
                return .lacksSpace("\(error)")
            }
            if let commonLSN { try SnapshotCommonPoint.write(commonLSN, directory: directory, fileSystem: fileSystem) }
            self.installer = installer
            return advance(requestCountMax: SnapshotGet.outstandingMax)
        } catch SnapshotInstaller.Problem.storage(let error) {
            return Self.progress(after: error)
        } catch {
            return .failed("\(error)")
        }
    }

    func write(_ header: ChunkHeader, _ bytes: ByteBuffer) -> Progress {
        do {
            try bytes.withUnsafeReadableBytes { bytes in
                try installer?.write(file: header.file, at: header.offset, bytes, checksum: header.checksum)
            }
            return advance(requestCountMax: 1)
        } catch SnapshotInstaller.Problem.storage(let error) {
            return Self.progress(after: error)
        } catch {
            return .failed("\(error)")
        }
    }

    private static func progress(after error: StorageError) -> Progress {
        IOErrorLog.report("receiving a snapshot", error)
        return error.isOutOfSpace ? .lacksSpace("\(error)") : .failed("\(error)")
    }

    /// Releases the installer. The received chunks stay on disk.
    func close() { installer = nil }

    private func advance(requestCountMax: Int) -> Progress {
        guard let installer else { return .failed("no transfer is in progress") }
        present.store(installer.presentByteCount, ordering: .relaxed)
        if installer.isComplete {
            guard claimOutcome() else { return .needs([]) }
            do {
                try installer.finish()
                return .complete
            } catch {
                isClaimed.store(false, ordering: .releasing)
                return .failed("\(error)")
            }
        }
        var requests: [SnapshotGet] = []
        while requests.count < requestCountMax, let range = installer.next(byteCountMax: Self.chunkByteCount) {
            requests.append(
                SnapshotGet(id: manifest.id, file: range.file, offset: range.offset, byteCount: UInt64(range.byteCount)))
        }
        return .needs(requests)
    }
}
