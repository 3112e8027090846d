import Glibc
import NexaSystem

/// The writer's lock: an object that is replaced only by conditional PUTs, and renewed by a thread.
///
/// No two clocks are compared. A contender takes the age from the server's `Date` and
/// `Last-Modified`. The holder trusts the lease for a shorter time, counted on its own clock from
/// before its last confirmed write. A release is a write too, because many servers ignore the
/// condition of a DELETE, which could then remove a successor's lease.
///
/// `@unchecked Sendable`: `validUntil` and `isTakenOver` are behind `lock`. `etag` and
/// `quotesETag` pass from the acquiring thread to the renewing one, and then to the releasing one.
final class S3Lease: @unchecked Sendable {
    private enum Phase { case acquisition, renewal, release }

    private static let key: String = "LOCK"
    private static let trustedSeconds: Double = 20
    private static let renewalSeconds: Double = 5
    /// Bounds the writes that are repeated because an earlier one succeeded unnoticed.
    private static let roundCountMax: Int = 8

    private let client: S3Client
    private let isConditional: Bool
    private let record: LeaseRecord = .forThisProcess()
    private let stop = Cancellation()
    private let lock = NexaLock()
    private var validUntil: Double = 0
    private var isTakenOver: Bool = false
    private var etag: String?
    /// Some versions of Ceph match an ETag only without its quotes.
    private var quotesETag: Bool = true

    /// Includes the time that the machine was suspended.
    private static var now: Double { Double(MonotonicClock.nanoseconds(of: CLOCK_BOOTTIME)) / 1e9 }
    private var location: String { client.location(of: Self.key) }

    init(client: S3Client, isConditional: Bool) {
        self.client = client
        self.isConditional = isConditional
    }

    /// Why the holder must not write now. An expired lease comes back with the next renewal, unless
    /// another process has taken it.
    var obstacle: S3Failure? {
        lock.withLock {
            if isTakenOver { return S3Failure(.permanent, "the lock \(location) was lost to another process") }
            return Self.now < validUntil ? nil : S3Failure(.transient, "the lock \(location) could not be renewed")
        }
    }

    /// Called once. `probesServer` verifies that the server honours both kinds of condition.
    func acquire(probesServer: Bool) throws(StorageError) -> any FileLock {
        if let current = try read(.acquisition) {
            let holder: LeaseRecord? = LeaseRecord(current.response.body)
            guard let date = HTTPConnection.parseDate(current.response.headers["date"]),
                let modified = HTTPConnection.parseDate(current.response.headers["last-modified"])
            else { throw .remote(location: location, reason: "the server sent no Date or Last-Modified to tell the lock's age") }
            let isFree: Bool = LeaseRecord.isFree(holder, ageSeconds: date - modified, host: record.host) {
                kill($0, 0) == 0 || errno != ESRCH
            }
            guard isFree else { throw .locked(path: location, holder: holder?.host == record.host ? holder?.pid : nil) }
            etag = current.etag
        }
        guard try write(.acquisition) else { throw .locked(path: location, holder: nil) }
        do throws(StorageError) {
            if probesServer, isConditional {
                guard try write(.acquisition) else { throw .locked(path: location, holder: nil) }
                for wrong: String? in [nil, "\"\(Text.randomToken())\""]
                where try put(record, replacing: wrong, .acquisition) != nil {
                    throw unconditionalServer
                }
            }
        } catch {
            release()
            throw error
        }
        let thread = NexaThread(name: "nexa-s3-lease") { self.renew() }
        return ReleaseAction {
            self.stop.cancel()
            thread.join()
            self.release()
        }
    }

    private func renew() {
        var pause: Double = Self.renewalSeconds
        while stop.sleep(seconds: pause), !client.cancellation.isCancelled {
            // A lasting failure is reported by `obstacle`.
            let isHeld: Bool? = try? write(.renewal)
            if isHeld == false { return lock.withLock { isTakenOver = true } }
            pause = isHeld == nil ? 0.5 : Self.renewalSeconds
        }
    }

    /// If all attempts fail, the lease expires.
    private func release() {
        let deadline: Double = Self.now + (client.cancellation.isCancelled ? 0.2 : 2)
        while (try? write(.release)) == nil, Self.now < deadline { usleep(100_000) }
    }

    /// False if the object is not the expected one, and not this lease's either.
    private func write(_ phase: Phase) throws(StorageError) -> Bool {
        var written: LeaseRecord = record
        if phase == .release { written.token = "" }
        for _ in 0..<Self.roundCountMax {
            let start: Double = Self.now
            let mayWrite: Bool = isConditional ? true : try read(phase)?.etag == etag
            if mayWrite, let new = try put(written, replacing: etag, phase) {
                etag = new
                lock.withLock { validUntil = start + Self.trustedSeconds }
                return true
            }
            guard let current = try read(phase) else { return false }
            if current.etag == etag {
                quotesETag.toggle()
                continue
            }
            guard LeaseRecord(current.response.body) == record else { return false }
            etag = current.etag
        }
        throw unconditionalServer
    }

    /// The new ETag, or nil if the condition failed.
    private func put(_ record: LeaseRecord, replacing etag: String?, _ phase: Phase) throws(StorageError) -> String? {
        var request: S3Request = request("PUT", phase)
        if isConditional {
            request.headers[etag == nil ? "if-none-match" : "if-match"] =
                etag.map { quotesETag ? $0 : $0.filter { $0 != "\"" } } ?? "*"
            request.expectedCodes = ["PreconditionFailed", "NoSuchKey", "NotImplemented"]
        }
        let reply: S3Reply = try client.send(request, body: record.encoded(nonce: Text.randomToken()))
        if reply.errorCode == "NotImplemented" { throw unconditionalServer }
        return reply.errorCode == nil ? reply.etag : nil
    }

    private func read(_ phase: Phase) throws(StorageError) -> S3Reply? {
        var request: S3Request = request("GET", phase)
        request.expectedCodes = ["NoSuchKey"]
        let reply: S3Reply = try client.send(request)
        return reply.errorCode == nil ? reply : nil
    }

    private func request(_ method: String, _ phase: Phase) -> S3Request {
        var request = S3Request(method, key: Self.key)
        request.timeoutSeconds = 10
        if phase == .renewal { (request.isRetried, request.cancellation) = (false, stop) }
        return phase == .release ? client.cleanup(request) : request
    }

    private var unconditionalServer: StorageError {
        .remote(
            location: location,
            reason: "the server does not support conditional writes, which the lock needs; "
                + "if only one process at a time writes to this repository, add ?conditional-writes=false to its URL")
    }
}
