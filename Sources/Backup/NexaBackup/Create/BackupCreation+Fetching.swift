// Fetches the files of a checkpoint that the repository lacks, in pieces. Several requests are under way at once; their answers
// come in the order of the requests.

import CSupport
import NexaBlockingClient
import NexaObjectStore
import NexaReplication
import NexaStorage
import NexaSystem

extension BackupCreation {
    /// A file to fetch, and the offset from which its bytes are still missing.
    struct Wanted {
        var file: Int
        var object: BackupObject
        var offset: UInt64
    }

    mutating func plan(_ snapshot: SnapshotManifest, _ staging: Staging) throws(BackupError) -> [Wanted] {
        let repository = repository
        let files = snapshot.checkpoint.files
        var absent: Set<BackupObject> = try repository.missingObjects(of: snapshot.checkpoint)
        let plan = try BackupError.storing { () throws(StorageError) in
            var plan: [Wanted] = []
            for (index, file) in files.enumerated() {
                let object = BackupObject(file)
                guard absent.remove(object) != nil else { continue }
                let part = staging.path(object)
                var offset: UInt64 = 0
                if try staging.fileSystem.exists(part) {
                    offset = try staging.fileSystem.byteCount(of: part)
                    // The sync of a complete part may have failed, and a second one would not say so.
                    if offset >= file.byteCount {
                        try staging.fileSystem.remove(part)
                        offset = 0
                    }
                }
                plan.append(Wanted(file: index, object: object, offset: offset))
            }
            return plan
        }
        progress.fileCount = files.count
        progress.wholeFileCount = files.count - plan.count
        progress.byteCount = snapshot.checkpoint.byteCount
        let missing = plan.reduce(0) { $0 + $1.object.byteCount - $1.offset }
        progress.presentByteCount = progress.byteCount - min(progress.byteCount, missing + progress.fetchedByteCount)
        report(progress)
        let isRemote: Bool = ObjectStores.isRemote(repository.location)
        let free: UInt64 = try BackupError.storing { () throws(StorageError) in
            try isRemote ? 0 : staging.fileSystem.freeByteCount(repository.location)
        }
        guard free == 0 || free > missing else {
            throw .refused(
                "\(missing >> 20) MiB are to come and \(free >> 20) MiB are free in \(repository.location): delete older backups, "
                    + "or name another directory")
        }
        return plan
    }

    mutating func fetch(_ plan: [Wanted], of snapshot: SnapshotManifest, into staging: Staging) throws(Interruption) {
        var next = 0
        var asked = plan.first?.offset ?? 0
        var owed: [(get: SnapshotGet, wanted: Int)] = []
        var part: PartFile?
        defer { part?.close() }
        let finisher = ObjectFinisher(repository, staging)
        defer { finisher.stop() }
        let wholeFileCount = progress.wholeFileCount
        var taken = 0
        while taken < plan.count {
            if isInterrupted() { throw .failed(.interrupted) }
            // Request as many pieces as may be under way. An empty file needs no request.
            while owed.count < SnapshotGet.outstandingMax, next < plan.count {
                let object = plan[next].object
                if asked < object.byteCount {
                    let piece = throttle.pieceByteCount(atMost: Self.pieceByteCount)
                    let count = min(UInt64(piece), object.byteCount - asked)
                    let pause = throttle.delay(now: .now)
                    // The rate limit asks for a pause: receive the pieces that are under way first.
                    if pause > .zero && !owed.isEmpty { break }
                    Throttle.sleep(pause)
                    throttle.take(count, now: .now)
                    let get = SnapshotGet(id: snapshot.id, file: plan[next].file, offset: asked, byteCount: count)
                    try Self.connected { () throws(ClientError) in try source.ask(get) }
                    owed.append((get, next))
                    asked += count
                } else {
                    next += 1
                    asked = next < plan.count ? plan[next].offset : 0
                }
            }
            let wanted = plan[taken]
            if part == nil {
                part = try stored { () throws(StorageError) in
                    try PartFile(staging.path(wanted.object), at: wanted.offset, staging.fileSystem)
                }
            }
            if wanted.object.byteCount > 0 {
                let (get, index) = owed.removeFirst()
                precondition(index == taken, "pieces come in the order of the questions")
                try take(get, into: part!)
            }
            if part?.byteCount == wanted.object.byteCount {
                let whole = part!
                part = nil
                try finishing { () throws(ObjectFinisher.Failure) in try finisher.submit(whole, wanted.object) }
                taken += 1
            }
            progress.wholeFileCount = wholeFileCount + finisher.count
            report(progress)
        }
        try finishing { () throws(ObjectFinisher.Failure) in try finisher.finish() }
        progress.wholeFileCount = wholeFileCount + finisher.count
        report(progress)
    }

    static func connected<R>(_ body: () throws(ClientError) -> R) throws(Interruption) -> R {
        do throws(ClientError) { return try body() } catch { throw .connection(error) }
    }

    private func stored<R>(_ body: () throws(StorageError) -> R) throws(Interruption) -> R {
        do throws(StorageError) { return try body() } catch { throw .failed(.storage(error)) }
    }

    /// The response to `get`, which is the oldest request.
    static func receive(_ get: SnapshotGet, from source: any CheckpointSource) throws(Interruption) -> [UInt8] {
        guard let piece = try connected({ () throws(ClientError) in try source.next() }) else { throw .checkpointGone }
        let header = piece.header
        let hash = piece.bytes.withUnsafeBytes { nexa_xxh3($0.baseAddress, $0.count, 0) }
        guard header.id == get.id, header.file == get.file, header.offset == get.offset, piece.bytes.count == get.byteCount,
            header.checksum == hash
        else {
            throw .connection(.disconnected(operation: "fetching a checkpoint", reason: "a chunk does not match its request"))
        }
        return piece.bytes
    }

    private mutating func take(_ get: SnapshotGet, into file: PartFile) throws(Interruption) {
        let bytes: [UInt8] = try Self.receive(get, from: source)
        try stored { () throws(StorageError) in try file.append(bytes) }
        progress.fetchedByteCount += UInt64(bytes.count)
    }

    private mutating func finishing(_ body: () throws(ObjectFinisher.Failure) -> Void) throws(Interruption) {
        do throws(ObjectFinisher.Failure) {
            try body()
        } catch {
            switch error {
            case .storage(let error): throw .failed(.storage(error))
            case .mismatch(let object, let reason):
                badFileCount += 1
                guard badFileCount <= Self.badFileCountMax else {
                    throw .failed(
                        .damaged("a file of the node arrives damaged, \(badFileCount) times (\(object.name)): \(reason)"))
                }
                // Perhaps the part that an earlier run left was damaged: the whole file is fetched again.
                throw .connection(.disconnected(operation: "fetching a checkpoint", reason: reason))
            }
        }
    }
}
