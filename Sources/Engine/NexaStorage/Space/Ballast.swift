// A preallocated file that keeps a part of the reserve from other programs. It is removed only when
// a write that the node cannot do without finds no space, so a program that keeps filling the volume
// does not get it first. It has no content and is never synced.

import NexaSystem
import Synchronization

final class Ballast: Sendable {
    /// The write that needed the space has this long to take it.
    private static let pauseNanoseconds: UInt64 = 5_000_000_000

    private let path: String
    private let fileSystem: any FileSystem
    private let size: Atomic<UInt64>
    /// When it was last released, and whether the write that needed it has yet to take the space.
    /// The lock also serializes changes of the file.
    private let released = Mutex<(at: UInt64, isClaimed: Bool)?>(nil)

    init(path: String, fileSystem: any FileSystem) {
        self.path = path
        self.fileSystem = fileSystem
        size = Atomic(0)
    }

    var byteCount: UInt64 { size.load(ordering: .relaxed) }

    /// Does nothing shortly after a release. After a failure it keeps what it got.
    func resize(to byteCount: UInt64) {
        released.withLock { released in
            if let released, released.isClaimed, Self.isRecent(released.at) { return }
            do throws(StorageError) {
                let file: any File = try fileSystem.open(path, fileSystem.exists(path) ? .readWrite : .createNew)
                defer { file.closeOrLog() }
                try file.truncate(to: byteCount)
                try file.preallocate(byteCount)
            } catch {
                if !error.isOutOfSpace { IOErrorLog.report("resizing the ballast", error) }
            }
            adopt()
        }
    }

    /// Takes over the file as it is, also that of an earlier run.
    func adopt() {
        let byteCount: UInt64? = IOErrorLog.attempt("resizing the ballast") { () throws(StorageError) in
            try fileSystem.exists(path) ? fileSystem.byteCount(of: path) : 0
        }
        size.store(byteCount ?? 0, ordering: .relaxed)
    }

    private static func isRecent(_ time: UInt64) -> Bool { MonotonicClock.nanoseconds() - time < pauseNanoseconds }

    /// Whether space was freed, by this call or for another write that found none at the same time.
    @discardableResult
    func release() -> Bool {
        released.withLock { released in
            func remove() throws(StorageError) { try fileSystem.remove(path) }
            guard byteCount > 0, IOErrorLog.attempt("removing a file", remove) != nil else {
                return released.map { Self.isRecent($0.at) } ?? false
            }
            size.store(0, ordering: .relaxed)
            released = (MonotonicClock.nanoseconds(), true)
            return true
        }
    }

    /// Runs `write`, and once more without the ballast if it finds no space. It must be repeatable.
    func backing<Value, Failure: Error>(_ write: () throws(Failure) -> Value) throws(Failure) -> Value {
        do {
            return try write()
        } catch {
            guard (error as? StorageError)?.isOutOfSpace == true, release() else { throw error }
            defer { released.withLock { $0?.isClaimed = false } }
            return try write()
        }
    }
}
