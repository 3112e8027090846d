// Syncs, checks and renames completely fetched files on two threads while the next files are being fetched: one file can be
// synced while another one is checked.
//
//     submit ─► waiting, `waitingCountMax` at most ─► sync ─► check ─► rename     finish, stop: wait for all submitted files
//
// Sendable: what the threads share is guarded by `bell`; a part belongs to one thread at a time.

import NexaObjectStore
import NexaSystem

final class ObjectFinisher: Sendable {
    /// Why a file did not become an object.
    enum Failure: Error {
        /// Its content does not match the digest. The file was removed.
        case mismatch(BackupObject, reason: String)
        case storage(StorageError)
    }

    private struct Job {
        var part: PartFile
        var object: BackupObject
    }

    private static let threadCount = 2
    private static let waitingCountMax = 2

    private let repository: BackupRepository
    private let staging: Staging
    private let bell = NexaCondition()
    // Guarded by `bell`.
    nonisolated(unsafe) private var waiting: [Job] = []
    nonisolated(unsafe) private var busyCount = 0
    nonisolated(unsafe) private var doneCount = 0
    nonisolated(unsafe) private var failure: Failure?
    nonisolated(unsafe) private var isStopped = false
    /// Started last, because the threads use the other fields; joined by `stop`.
    nonisolated(unsafe) private var threads: [NexaThread] = []

    init(_ repository: BackupRepository, _ staging: Staging) {
        self.staging = staging
        self.repository = repository
        threads = (0..<Self.threadCount).map { _ in NexaThread(name: "nexa-backup") { [unowned self] in run() } }
    }

    /// Number of objects that were made.
    var count: Int { bell.withLock { doneCount } }

    /// Takes over a part; blocks while `waitingCountMax` parts wait. Throws the error of an earlier part, if there was one.
    func submit(_ part: PartFile, _ object: BackupObject) throws(Failure) {
        let failure: Failure? = bell.withLock {
            while waiting.count >= Self.waitingCountMax && self.failure == nil { bell.wait() }
            waiting.append(Job(part: part, object: object))
            bell.broadcast()
            return takeFailure()
        }
        if let failure { throw failure }
    }

    /// Waits until all submitted parts are done.
    func finish() throws(Failure) {
        let failure: Failure? = bell.withLock {
            while !waiting.isEmpty || busyCount > 0 { bell.wait() }
            return takeFailure()
        }
        if let failure { throw failure }
    }

    /// Finishes the submitted parts and ends the threads.
    func stop() {
        bell.withLock {
            isStopped = true
            bell.broadcast()
        }
        for thread in threads { thread.join() }
        threads.removeAll()
    }

    /// Called while `bell` is locked.
    private func takeFailure() -> Failure? {
        defer { failure = nil }
        return failure
    }

    private func run() {
        while true {
            let job: Job? = bell.withLock {
                while waiting.isEmpty && !isStopped { bell.wait() }
                guard !waiting.isEmpty else { return nil }
                busyCount += 1
                bell.broadcast()
                return waiting.removeFirst()
            }
            guard let job else { return }
            let outcome = perform(job)
            bell.withLock {
                busyCount -= 1
                if let outcome { failure = failure ?? outcome } else { doneCount += 1 }
                bell.broadcast()
            }
        }
    }

    private func perform(_ job: Job) -> Failure? {
        defer { job.part.close() }
        do throws(StorageError) {
            try job.part.finish()
            return try repository.admit(job.object, from: staging).map { .mismatch(job.object, reason: $0) }
        } catch {
            // After a failed sync the system may still show bytes that never reach the disk. The part is removed, so that the
            // next run does not take these bytes for fetched.
            staging.fileSystem.removeOrLog(staging.path(job.object))
            return .storage(error)
        }
    }
}

/// A partly fetched file. Used by one thread at a time.
final class PartFile {
    private let file: any File
    private(set) var byteCount: UInt64

    init(_ path: String, at offset: UInt64, _ fileSystem: any FileSystem) throws(StorageError) {
        file = try fileSystem.open(path, try fileSystem.exists(path) ? .readWrite : .createNew)
        byteCount = offset
    }

    func append(_ bytes: [UInt8]) throws(StorageError) {
        try bytes.withUnsafeBytes { bytes in Result { () throws(StorageError) in try file.write(bytes, at: byteCount) } }.get()
        byteCount += UInt64(bytes.count)
    }

    func finish() throws(StorageError) {
        try file.sync()
        try file.close()
    }

    func close() { file.closeOrLog() }
}
