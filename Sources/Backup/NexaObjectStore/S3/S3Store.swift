import NexaSystem

/// Objects below a prefix of an S3 bucket. A write is durable once the server has acknowledged it.
///
/// `LOCK` is its own. It sends no HEAD request, whose 404 has no body to tell a missing object
/// from a missing bucket. `@unchecked Sendable`: the variables are behind `state`.
final class S3Store: ObjectStore, @unchecked Sendable {
    static let namespace: String = "http://s3.amazonaws.com/doc/2006-03-01/"
    private static let deletedKeyCountMax: Int = 1000

    let location: String
    let privateStaging: PrivateStaging
    private let client: S3Client
    private let usesConditionalWrites: Bool
    private let state = NexaLock()
    private var lease: S3Lease?
    private var hasProbedServer: Bool = false

    init(_ configuration: S3Configuration, source: any ConfigurationSource, temporaryDirectory: String) {
        location = configuration.url.location
        privateStaging = PrivateStaging(parent: temporaryDirectory, identity: configuration.bucketURL + " " + location)
        client = S3Client(configuration, source: source)
        usesConditionalWrites = configuration.usesConditionalWrites
    }

    /// Asks for an object's first byte, in place of a HEAD.
    static func probe(_ key: String) -> S3Request {
        var request = S3Request("GET", key: key)
        request.headers["range"] = "bytes=0-0"
        request.expectedCodes = ["NoSuchKey", "InvalidRange"]
        return request
    }

    func list(_ folder: String, after: String?) throws(StorageError) -> [StoredObject] {
        var listing = S3Listing(client.url, folder: folder, after: after)
        while let request = listing.nextRequest {
            guard let page = try client.send(request).result else { preconditionFailure("a listing expects no error") }
            try listing.add(page)
        }
        return listing.objects
    }

    func byteCount(of key: String) throws(StorageError) -> UInt64? {
        let reply: S3Reply = try client.send(Self.probe(key))
        if reply.errorCode == "NoSuchKey" { return nil }
        return reply.errorCode == "InvalidRange" ? 0 : reply.response.extent?.objectByteCount
    }

    func open(_ key: String) throws(StorageError) -> any ReadableFile { S3File(key, client: client) }

    func put(_ key: String, _ bytes: UnsafeRawBufferPointer) throws(StorageError) {
        try S3Upload(client: client, key: key).send(bytes)
    }

    func put(_ key: String, moving path: String) throws(StorageError) {
        let fileSystem = PosixFileSystem(allowsIOUring: false)
        let file: any File = try fileSystem.open(path, .read)
        defer { file.closeOrLog() }
        try S3Upload(client: client, key: key, fence: fence).send(file)
        try fileSystem.remove(path)
    }

    func remove(_ keys: [String]) throws(StorageError) {
        for start in stride(from: 0, to: keys.count, by: Self.deletedKeyCountMax) {
            let batch: ArraySlice<String> = keys[start...].prefix(Self.deletedKeyCountMax)
            if batch.count > 1, try removeAtOnce(batch) { continue }
            for key in batch {
                var request = S3Request("DELETE", key: key)
                request.expectedCodes = ["NoSuchKey"]
                request.fence = fence
                _ = try client.send(request)
            }
        }
    }

    /// False if DeleteObjects is not available.
    private func removeAtOnce(_ keys: ArraySlice<String>) throws(StorageError) -> Bool {
        let objects: String = keys.map { "<Object>\(XMLTree.element("Key", text: client.url.prefix + $0))</Object>" }.joined()
        let body: [UInt8] = Array("<Delete xmlns=\"\(Self.namespace)\"><Quiet>true</Quiet>\(objects)</Delete>".utf8)
        guard body.withUnsafeBytes(Digest.contentMD5) != nil else { return false }
        var request = S3Request("POST", key: nil, query: ["delete": ""])
        request.resultElement = "DeleteResult"
        request.expectedCodes = ["NotImplemented"]
        request.fence = fence
        return try client.send(request, body: body).errorCode == nil
    }

    func sync(_ keys: [String]) throws(StorageError) {
        if client.cancellation.isCancelled { throw .closed }
    }

    func lock() throws(StorageError) -> any FileLock {
        // A lease that is lost keeps fencing writes until its holder has released it.
        guard state.withLock({ lease == nil }) else { throw .locked(path: location(of: "LOCK"), holder: nil) }
        let new = S3Lease(client: client, isConditional: usesConditionalWrites)
        let held: any FileLock = try new.acquire(probesServer: state.withLock { !hasProbedServer })
        state.withLock { (lease, hasProbedServer) = (new, true) }
        return privateStaging.removed(
            with: ReleaseAction {
                held.release()
                self.state.withLock { if self.lease === new { self.lease = nil } }
            })
    }

    private func fence() -> S3Failure? { state.withLock { lease }?.obstacle }

    func staging() throws(StorageError) -> Staging { try privateStaging.create() }

    func cancel() { client.cancellation.cancel() }
}
