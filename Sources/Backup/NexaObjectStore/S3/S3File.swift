import Glibc
import NexaSystem

/// Reads an object by ranged GETs, through one window that grows while reads are sequential.
///
/// All ranges come from the version that the first one saw; otherwise the read fails.
/// `@unchecked Sendable`: the variables are behind `turn`, which is held during a request.
final class S3File: ReadableFile, @unchecked Sendable {
    private static let windowByteCountMin: Int = 64 << 10
    private static let windowByteCountMax: Int = 8 << 20

    private let client: S3Client
    private let key: String
    private let turn = NexaLock()
    private var version: (etag: String?, byteCount: UInt64)?
    private var window: [UInt8] = []
    private var windowOffset: UInt64 = 0
    private var isClosed: Bool = false

    init(_ key: String, client: S3Client) {
        self.key = key
        self.client = client
    }

    /// The first call also fetches the start of the object, which is all of a small one.
    func byteCount() throws(StorageError) -> UInt64 {
        try turn.withLock { () throws(StorageError) in
            try checkOpen()
            if version == nil { try fetch(Self.windowByteCountMin, at: 0) }
            return version?.byteCount ?? 0
        }
    }

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(StorageError) -> Int {
        try turn.withLock { () throws(StorageError) in
            try checkOpen()
            var count: Int = 0
            while count < buffer.count, case let position = offset + UInt64(count), position < version?.byteCount ?? 1 << 62 {
                let windowEnd: UInt64 = windowOffset + UInt64(window.count)
                guard (windowOffset..<windowEnd).contains(position) else {
                    let ahead: Int = position == windowEnd ? window.count * 4 : 0
                    try fetch(
                        min(max(buffer.count - count, ahead, Self.windowByteCountMin), Self.windowByteCountMax), at: position)
                    continue
                }
                let piece: ArraySlice<UInt8> = window[Int(position - windowOffset)...].prefix(buffer.count - count)
                piece.withUnsafeBytes { UnsafeMutableRawBufferPointer(rebasing: buffer[count...]).copyMemory(from: $0) }
                count += piece.count
            }
            return count
        }
    }

    func close() { turn.withLock { (isClosed, window) = (true, []) } }

    private func checkOpen() throws(StorageError) {
        guard !isClosed, !client.cancellation.isCancelled else { throw .closed }
    }

    /// Afterwards the version is known, and the window contains `offset` unless that is past the end.
    private func fetch(_ count: Int, at offset: UInt64) throws(StorageError) {
        window = []
        var request = S3Request("GET", key: key)
        request.headers["range"] = "bytes=\(offset)-\(min(offset + UInt64(count), version?.byteCount ?? .max) - 1)"
        request.expectedCodes = ["NoSuchKey", "InvalidRange"]
        request.responseByteCountMax = Self.windowByteCountMax
        let reply: S3Reply = try client.send(request)
        let location: String = client.location(of: key)
        if reply.errorCode == "NoSuchKey" { throw .io(operation: "GET", path: location, errno: ENOENT) }
        if reply.errorCode == "InvalidRange", version == nil {
            if offset == 0 { version = (nil, 0) } else { try fetch(Self.windowByteCountMin, at: 0) }
            return
        }
        guard reply.errorCode == nil, let (start, byteCount) = reply.response.extent,
            version.map({ $0 == (reply.etag, byteCount) }) ?? true
        else { throw .remote(location: location, reason: "the object was replaced while it was being read") }
        guard offset >= byteCount || (start..<start + UInt64(reply.response.body.count)).contains(offset) else {
            throw .remote(location: location, reason: "the server returned another range than the one requested")
        }
        (version, window, windowOffset) = ((reply.etag, byteCount), reply.response.body, start)
    }
}
