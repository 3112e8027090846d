// The checkpoints that followers and `nexadb backup` are fetching from this node.
//
// A checkpoint is held by one or more names and removed when the last releases it. `tidy` removes
// one that has been unused for its lifetime or retains too much: more than the disk budget allows,
// or, for a follower, more WAL than a slot may. (A follower's checkpoint retains the WAL after it,
// because streaming resumes there.) Checkpoints left by a crash are removed at startup.
//
// A checkpoint consists of hard links, so it takes space only for tables that the store has dropped.
//
// Sendable: one lock guards the list. Creating, reading and removing happen outside it, on threads
// that may block on the disk.

import NexaReplication
import NexaStorage
import NexaSystem
import Synchronization

package final class HeldCheckpoints: Sendable {
    package enum Purpose: Sendable {
        case follower, backup

        /// Without a request for so long it is given up. A follower comes back after its own restart, a backup after a lost connection.
        package var lifetime: Microseconds {
            switch self {
            case .follower: 900_000_000
            case .backup: 180_000_000
            }
        }
    }

    /// One checkpoint.
    package struct Held: Sendable {
        package let id: UInt64
        package let checkpoint: Checkpoint
        package let purpose: Purpose
        package let madeAt: Microseconds
        fileprivate(set) var lastUse: Microseconds
        fileprivate(set) var holders: Set<String>
    }

    /// Backups at the same time, those included that are being made.
    package static let backupCountMax = 4

    private let engine: Engine
    private let logByteCountMax: UInt64
    private let logAgeMax: Microseconds
    private let lock = NexaLock()
    nonisolated(unsafe) private var held: [Held] = []  // guarded by `lock`
    nonisolated(unsafe) private var backupsBeingMade = 0  // guarded by `lock`
    private let served = Atomic<UInt64>(0)

    /// The limits are those of what is kept of the log for a follower.
    package init(
        engine: Engine, logByteCountMax: UInt64 = .max,
        logAgeMax: Microseconds = .max
    ) {
        self.logByteCountMax = logByteCountMax
        self.logAgeMax = logAgeMax
        self.engine = engine
    }

    /// Without the time in which the machine sleeps: no client can send requests then, and the log does not grow.
    package static func now() -> Microseconds { MonotonicClock.nanoseconds() / 1000 }

    /// How many there are.
    package var count: Int { lock.withLock { held.count } }
    /// Bytes of pieces since the start.
    package var servedByteCount: UInt64 { served.load(ordering: .relaxed) }

    // MARK: Holding

    /// Makes one with everything that is acknowledged now; waits for the disk. Throws `overloaded` where too many backups are under way.
    package func make(_ purpose: Purpose, for holders: Set<String>) throws(StorageError) -> Held {
        try begin(purpose)
        defer { if purpose == .backup { lock.withLock { backupsBeingMade -= 1 } } }
        let id = UInt64.random(in: 1...UInt64(Int64.max))
        let floor = RetentionNames.checkpoint(id)
        // The checkpoint ends at this position or after it.
        if purpose == .follower { engine.setRetention(floor, oldestNeededLSN: engine.durableLSN + 1) }
        do throws(StorageError) {
            let checkpoint = try engine.makeCheckpoint(named: "s\(id)")
            if purpose == .follower { engine.setRetention(floor, oldestNeededLSN: checkpoint.manifest.point.lsn + 1) }
            let made = Held(
                id: id, checkpoint: checkpoint, purpose: purpose, madeAt: Self.now(), lastUse: Self.now(), holders: holders)
            lock.withLock { held.append(made) }
            return made
        } catch {
            if purpose == .follower { engine.dropRetention(floor) }
            throw error
        }
    }

    private func remove(_ held: Held) {
        IOErrorLog.attempt("removing a checkpoint", held.checkpoint.remove)
        if held.purpose == .follower { engine.dropRetention(RetentionNames.checkpoint(held.id)) }
    }

    private func begin(_ purpose: Purpose) throws(StorageError) {
        guard purpose == .backup else { return }
        let isAllowed = lock.withLock {
            guard held.count(where: { $0.purpose == .backup }) + backupsBeingMade < Self.backupCountMax else { return false }
            backupsBeingMade += 1
            return true
        }
        guard isAllowed else { throw .overloaded(reason: "\(Self.backupCountMax) backups are already in progress") }
    }

    /// The newest for which `isFit` holds, held by one more name; nil when there is none.
    package func join(_ holder: String, where isFit: (Held) -> Bool) -> Held? {
        lock.withLock {
            guard let index = held.lastIndex(where: isFit) else { return nil }
            held[index].holders.insert(holder)
            held[index].lastUse = Self.now()
            return held[index]
        }
    }

    /// The holder needs it no more; nil: all of them.
    package func release(_ id: UInt64, by holder: String?) {
        let last: Held? = lock.withLock {
            guard let index = held.firstIndex(where: { $0.id == id }) else { return nil }
            if let holder { held[index].holders.remove(holder) } else { held[index].holders.removeAll() }
            return held[index].holders.isEmpty ? held.remove(at: index) : nil
        }
        if let last { remove(last) }
    }

    // MARK: Pieces

    package struct Chunk: Sendable {
        package var bytes: [UInt8]
        /// Nothing of the file follows.
        package var isEnd: Bool
    }

    /// Reads a run of bytes of a file; nil when the checkpoint or the file is not there.
    package func read(_ get: SnapshotGet) throws(StorageError) -> Chunk? {
        let found: Held? = lock.withLock {
            guard let index = held.firstIndex(where: { $0.id == get.id }) else { return nil }
            held[index].lastUse = Self.now()
            return held[index]
        }
        guard let checkpoint = found?.checkpoint, checkpoint.manifest.files.indices.contains(get.file) else { return nil }
        // The follower would reject a damaged table, but this node would not learn of the damage.
        if found?.purpose == .follower, get.offset == 0,
            let number = StoreLayout.tableNumber(checkpoint.manifest.files[get.file].name),
            let error = engine.scrub(table: number, isDirect: false)
        {
            release(get.id, by: nil)
            throw error
        }
        let byteCount = checkpoint.manifest.files[get.file].byteCount
        guard get.offset <= byteCount else { return nil }
        let wanted = Int(min(get.byteCount, byteCount - get.offset))
        let result = Result { () throws(StorageError) in
            var failure: StorageError?
            let bytes = [UInt8](unsafeUninitializedCapacity: wanted) { buffer, count in
                do throws(StorageError) {
                    count = try checkpoint.read(
                        file: get.file, at: get.offset, into: UnsafeMutableRawBufferPointer(buffer)
                    ).byteCount
                } catch {
                    failure = error
                }
            }
            if let failure { throw failure }
            return bytes
        }
        let bytes: [UInt8]
        do throws(StorageError) {
            bytes = try result.get()
        } catch {
            // The checkpoint was removed during the read: it counts as gone, and the disk has not failed.
            guard lock.withLock({ held.contains { $0.id == get.id } }) else { return nil }
            throw error
        }
        served.add(UInt64(bytes.count), ordering: .relaxed)
        return Chunk(bytes: bytes, isEnd: get.offset + UInt64(bytes.count) >= byteCount)
    }

    // MARK: Giving up

    /// Removes the checkpoints that no client has used for their lifetime, and those that keep too much of the disk. Answers
    /// which. Waits for the disk.
    package func tidy(now: Microseconds = HeldCheckpoints.now()) -> [Held] {
        let all = lock.withLock { held }
        let costly = Set(all.filter { isTooCostly($0, now: now) }.map(\.id))
        let given = lock.withLock {
            let given = held.filter { now - min(now, $0.lastUse) > $0.purpose.lifetime || costly.contains($0.id) }
            held.removeAll { held in given.contains { $0.id == held.id } }
            return given
        }
        for held in given { remove(held) }
        return given
    }

    private func isTooCostly(_ held: Held, now: Microseconds) -> Bool {
        if engine.mustYield(.checkpoints, byteCount: engine.byteCountKept(by: held.checkpoint)) { return true }
        guard held.purpose == .follower else { return false }
        return engine.takeReleasedLSN(RetentionNames.checkpoint(held.id)) != nil || now - min(now, held.madeAt) > logAgeMax
            || engine.logByteCount(from: held.checkpoint.manifest.point.lsn + 1) > logByteCountMax
    }

    package func removeAll() {
        let all = lock.withLock {
            defer { held.removeAll() }
            return held
        }
        for held in all { remove(held) }
    }
}

extension SnapshotManifest {
    /// Nil when there are more files than a message holds.
    package init?(_ manifest: CheckpointManifest, id: UInt64, clusterID: ClusterID) {
        guard manifest.files.count <= SnapshotManifest.fileCountMax, let history = EpochHistory(manifest.epochs) else {
            return nil
        }
        self.init(
            id: id, clusterID: clusterID, storeUUID: manifest.storeUUID, position: manifest.point.position,
            chain: manifest.point.chain, history: history,
            files: manifest.files.map { SnapshotFile(name: $0.name, byteCount: $0.byteCount, digest: $0.digest) })
    }
}
