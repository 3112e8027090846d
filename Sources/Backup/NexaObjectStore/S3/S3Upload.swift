import NexaSystem

/// Writes one object: with a PUT, or as a multipart upload that holds one part in memory.
struct S3Upload {
    private static let partByteCountMin: Int = 8 << 20
    private static let partCountMax: Int = 10_000
    /// Identifies the upload that made an object. An ETag cannot: it depends on the server.
    private static let markerHeader: String = "x-amz-meta-nexadb-upload"

    let client: S3Client
    let key: String
    /// Guards the request that makes the object visible.
    var fence: (() -> S3Failure?)?

    func send(_ bytes: UnsafeRawBufferPointer) throws(StorageError) {
        try send(byteCount: bytes.count) { UnsafeRawBufferPointer(rebasing: bytes[$0]) }
    }

    func send(_ file: any File) throws(StorageError) {
        let byteCount = Int(try file.byteCount())
        let buffer: UnsafeMutableRawBufferPointer = .allocate(
            byteCount: min(byteCount, Self.partByteCount(byteCount)), alignment: 1)
        defer { buffer.deallocate() }
        try send(byteCount: byteCount) { (range: Range<Int>) throws(StorageError) in
            let part = UnsafeMutableRawBufferPointer(rebasing: buffer[..<range.count])
            guard try file.read(into: part, at: UInt64(range.lowerBound)) == part.count else {
                throw .remote(location: client.location(of: key), reason: "\(file.path) shrank during its upload")
            }
            return UnsafeRawBufferPointer(part)
        }
    }

    private static func partByteCount(_ byteCount: Int) -> Int { max(partByteCountMin, byteCount / partCountMax + 1) }

    private func send(byteCount: Int, read: (Range<Int>) throws(StorageError) -> UnsafeRawBufferPointer) throws(StorageError) {
        let partByteCount: Int = Self.partByteCount(byteCount)
        guard byteCount > partByteCount else {
            var request = S3Request("PUT", key: key)
            request.fence = fence
            _ = try client.send(request, bytes: try read(0..<byteCount))
            return
        }
        let marker: String = Text.randomToken()
        let upload: String = try begin(marker: marker)
        do throws(StorageError) {
            var parts: String = ""
            for (index, start) in stride(from: 0, to: byteCount, by: partByteCount).enumerated() {
                let request = S3Request("PUT", key: key, query: ["partNumber": "\(index + 1)", "uploadId": upload])
                let reply: S3Reply = try client.send(request, bytes: try read(start..<min(start + partByteCount, byteCount)))
                parts += "<Part><PartNumber>\(index + 1)</PartNumber>\(XMLTree.element("ETag", text: reply.etag ?? ""))</Part>"
            }
            try complete(upload, parts: parts, marker: marker)
        } catch {
            // If this fails too, the parts stay until the bucket's lifecycle rule removes them.
            _ = try? client.send(client.cleanup(S3Request("DELETE", key: key, query: ["uploadId": upload])))
            throw error
        }
    }

    private func begin(marker: String) throws(StorageError) -> String {
        var request = S3Request("POST", key: key, query: ["uploads": ""])
        request.headers[Self.markerHeader] = marker
        request.resultElement = "InitiateMultipartUploadResult"
        request.fence = fence
        guard let upload = try client.send(request).result?["UploadId"], !upload.isEmpty else {
            throw .remote(location: client.location(of: key), reason: "the server began a multipart upload without an id")
        }
        return upload
    }

    /// An upload that is gone was either aborted, or completed by an attempt whose response was lost.
    private func complete(_ upload: String, parts: String, marker: String) throws(StorageError) {
        var request = S3Request("POST", key: key, query: ["uploadId": upload])
        request.resultElement = "CompleteMultipartUploadResult"
        request.expectedCodes = ["NoSuchUpload"]
        request.fence = fence
        let body: String = "<CompleteMultipartUpload xmlns=\"\(S3Store.namespace)\">\(parts)</CompleteMultipartUpload>"
        if try client.send(request, body: Array(body.utf8)).errorCode == nil { return }
        guard try client.send(S3Store.probe(key)).response.headers[Self.markerHeader] == marker else {
            throw .remote(
                location: client.location(of: key), reason: "the multipart upload was aborted on the server (NoSuchUpload)")
        }
    }
}
