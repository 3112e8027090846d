import NexaSystem

/// Sends requests to one bucket, with retries. Any request may reach the server more than once.
///
/// `@unchecked Sendable`: the variables are behind `lock`.
final class S3Client: @unchecked Sendable {
    private static let idleConnectionCountMax: Int = 8

    let url: S3URL
    let cancellation: Cancellation = Cancellation()
    private let source: any ConfigurationSource
    private let lock: NexaLock = NexaLock()
    private var configuration: S3Configuration
    private var idleConnections: [HTTPConnection] = []
    private var hasEverAnswered: Bool = false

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
        let cancellation: Cancellation = request.cancellation ?? self.cancellation
        var firstFailure: Double?
        var attemptCount: Int = 0
        var hasReloaded: Bool = false
        while !cancellation.isCancelled {
            let used: S3Configuration = lock.withLock { configuration }
            var failure: S3Failure
            do throws(S3Failure) { return try attempt(request, bytes, used, cancellation) } catch { failure = error }
            if failure.kind == .cancelled { break }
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
        request.headers["x-amz-security-token"] = configuration.credentials.sessionToken
        let idle: HTTPConnection? = lock.withLock { idleConnections.popLast() }
        let connection: HTTPConnection = if let idle { idle } else { try HTTPConnection() }
        let response: HTTPResponse = try connection.perform(
            request, body: body, configuration: configuration, cancellation: cancellation)
        lock.withLock {
            hasEverAnswered = true
            if idleConnections.count < Self.idleConnectionCountMax { idleConnections.append(connection) }
        }
        return try S3Reply(response, to: request, configuration: configuration)
    }

    /// Takes only the credentials: an edited file must not move an open store to another server.
    private func reloadCredentials() throws(ObjectStores.Misconfiguration) -> S3Credentials {
        let credentials: S3Credentials = try S3Configuration(url, source: source).credentials
        lock.withLock { configuration.credentials = credentials }
        return credentials
    }
}
