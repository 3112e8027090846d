import Glibc
import NexaSystem

/// Sends requests to one bucket, with retries. Any request may reach the server more than once.
///
/// `@unchecked Sendable`: the variables are behind `lock`.
final class S3Client: @unchecked Sendable {
    private static let idleConnectionCountMax: Int = 8

    let url: S3URL
    let cancellation = Cancellation()
    private let source: any ConfigurationSource
    private let lock = NexaLock()
    private var configuration: S3Configuration
    private var idleConnections: [HTTPConnection] = []
    private var hasEverAnswered: Bool = false
    /// Added to this machine's time in signatures, once the server has refused that.
    private var clockCorrection: Int64 = 0
    /// Held while a role is assumed, so that concurrent requests share one session. Guards
    /// `session`.
    private let sessionLock = NexaLock()
    /// In `Cancellation.now`.
    private var session: (renewAt: Double, expiresAt: Double) = (0, 0)

    init(_ configuration: S3Configuration, source: any ConfigurationSource) {
        url = configuration.url
        self.configuration = configuration
        self.source = source
    }

    func location(of key: String?) -> String { key.map { Path.join(url.location, $0) } ?? url.location }

    func send(_ request: S3Request, body: [UInt8] = []) throws(StorageError) -> S3Reply {
        try body.withUnsafeBytes { bytes in Result { () throws(StorageError) in try send(request, bytes: bytes) } }.get()
    }

    func send(_ request: S3Request, bytes: UnsafeRawBufferPointer) throws(StorageError) -> S3Reply {
        var request: S3Request = request
        request.headers["x-amz-content-sha256"] = Text.hex(Digest.sha256(bytes))
        if request.method == "PUT" || request.method == "POST" { request.headers["content-type"] = "application/octet-stream" }
        // DeleteObjects requires it, and so does every upload to a bucket with Object Lock.
        if request.method == "PUT" || request.query["delete"] != nil { request.headers["content-md5"] = Digest.contentMD5(bytes) }
        let cancellation: Cancellation = request.cancellation ?? self.cancellation
        var firstFailure: Double?
        var attemptCount: Int = 0
        var (hasReloaded, hasCorrectedClock): (Bool, Bool) = (false, false)
        while !cancellation.isCancelled {
            var used: S3Configuration = lock.withLock { configuration }
            var failure: S3Failure
            do throws(S3Failure) {
                if used.credentials.identity != nil { used = try renewSession(cancellation) }
                return try attempt(request, bytes, used, cancellation)
            } catch {
                failure = error
            }
            if failure.kind == .cancelled { break }
            if failure.code == "RequestTimeTooSkewed", !hasCorrectedClock {
                hasCorrectedClock = true
                continue
            }
            if failure.kind == .unauthorized, !hasReloaded {
                hasReloaded = true
                do throws(ObjectStores.Misconfiguration) {
                    if try reloadCredentials() != used.credentials { continue }
                } catch {
                    failure.reason += "; the credentials could not be read again: \(error)"
                }
            }
            attemptCount += 1
            let failingSeconds: Double = Cancellation.now - (firstFailure ?? Cancellation.now)
            firstFailure = firstFailure ?? Cancellation.now
            let delay: Double? = S3RetryPolicy(attemptCountMax: request.isRetried ? used.attemptCountMax : 1).delay(
                after: failure.kind, attemptCount: attemptCount, failingSeconds: failingSeconds,
                hasEverAnswered: lock.withLock { hasEverAnswered }, jitter: .random(in: 0...1))
            guard let delay else {
                let attempts: String = attemptCount > 1 ? " after \(attemptCount) attempts" : ""
                throw .remote(
                    location: location(of: request.key), reason: "\(request.method) failed\(attempts): \(failure.reason)")
            }
            _ = cancellation.sleep(seconds: delay)
        }
        throw .closed
    }

    /// Prepares a request that cleans up, and whose failure is harmless. It is sent even after
    /// `cancel`, but then once and briefly.
    func cleanup(_ request: S3Request) -> S3Request {
        var request: S3Request = request
        request.cancellation = Cancellation()
        request.isRetried = false
        request.timeoutSeconds = cancellation.isCancelled ? 0.5 : 2
        return request
    }

    private func attempt(
        _ request: S3Request, _ body: UnsafeRawBufferPointer, _ configuration: S3Configuration, _ cancellation: Cancellation
    ) throws(S3Failure) -> S3Reply {
        if let failure = request.fence?() { throw failure }
        var request: S3Request = request
        request.sign(configuration, at: Int64(time(nil)) + lock.withLock { clockCorrection })
        let idle: HTTPConnection? = lock.withLock { idleConnections.popLast() }
        let connection: HTTPConnection = if let idle { idle } else { try HTTPConnection() }
        let response: HTTPResponse = try connection.perform(
            request, to: request.url(configuration), peer: configuration.bucketURL, body: body, caBundle: configuration.caBundle,
            cancellation: cancellation)
        lock.withLock {
            hasEverAnswered = true
            if idleConnections.count < Self.idleConnectionCountMax { idleConnections.append(connection) }
        }
        do throws(S3Failure) {
            return try S3Reply(response, to: request, configuration: configuration)
        } catch {
            if error.code == "RequestTimeTooSkewed", let date = HTTPConnection.parseDate(response.headers["date"]) {
                lock.withLock { clockCorrection = date - Int64(time(nil)) }
            }
            throw error
        }
    }

    /// Assumes the role again after three quarters of a session. If that fails, the old keys serve
    /// until they expire.
    private func renewSession(_ cancellation: Cancellation) throws(S3Failure) -> S3Configuration {
        try sessionLock.withLock { () throws(S3Failure) in
            let (current, now): (S3Configuration, Double) = (lock.withLock { configuration }, Cancellation.now)
            guard let identity = current.credentials.identity, now >= session.renewAt else { return current }
            let new: WebIdentity.Session
            do throws(S3Failure) {
                new = try identity.assume(over: try HTTPConnection(), caBundle: current.caBundle, source: source, cancellation)
            } catch {
                guard Cancellation.now < session.expiresAt else { throw error }
                session.renewAt = min(Cancellation.now + 30, session.expiresAt)
                return current
            }
            session = (now + 0.75 * Double(new.lifetimeSeconds), now + Double(new.lifetimeSeconds))
            return lock.withLock {
                configuration.credentials.accessKey = new.accessKey
                configuration.credentials.secretKey = new.secretKey
                configuration.credentials.sessionToken = new.token
                return configuration
            }
        }
    }

    /// Takes only the credentials: an edited file must not move an open store to another server.
    private func reloadCredentials() throws(ObjectStores.Misconfiguration) -> S3Credentials {
        let credentials: S3Credentials = try S3Configuration(url, source: source).credentials
        sessionLock.withLock {
            session = (0, 0)
            lock.withLock { configuration.credentials = credentials }
        }
        return credentials
    }
}
