import Glibc
import NIOCore

/// The writes of a `SocketChannel` that its socket has not taken yet, oldest first. It completes no
/// promise itself, because a promise's callback may write again.
struct PendingWrites {
    struct Write {
        var bytes: ByteBuffer
        let promise: EventLoopPromise<Void>?
    }

    /// The buffers of one system call.
    private static let vectorCountMax: Int = 32

    private(set) var byteCount: Int = 0
    private var writes = CircularBuffer<Write>(initialCapacity: 4)
    private var flushedCount: Int = 0

    var hasFlushed: Bool { flushedCount > 0 }

    mutating func append(_ bytes: ByteBuffer, _ promise: EventLoopPromise<Void>?) {
        byteCount += bytes.readableBytes
        writes.append(Write(bytes: bytes, promise: promise))
    }

    mutating func markFlushed() { flushedCount = writes.count }

    /// Offers flushed writes to the socket in one system call. Returns whether it took all that
    /// were offered, or nil if the connection is lost.
    mutating func send(to descriptor: Int32) -> Bool? {
        let count = min(flushedCount, Self.vectorCountMax)
        var offered = 0
        let result: Int = withUnsafeTemporaryAllocation(of: iovec.self, capacity: Self.vectorCountMax) { vectors in
            for place in 0..<count {
                // `writes` keeps the storage alive.
                vectors[place] = writes[offset: place].bytes.withUnsafeReadableBytesWithStorageManagement { bytes, _ in
                    iovec(iov_base: .init(mutating: bytes.baseAddress), iov_len: bytes.count)
                }
                offered += vectors[place].iov_len
            }
            var message = msghdr()
            (message.msg_iov, message.msg_iovlen) = (vectors.baseAddress, count)
            return offered == 0 ? 0 : sendmsg(descriptor, &message, Int32(MSG_NOSIGNAL))
        }
        guard result >= 0 else { return errno == EAGAIN || errno == EINTR || errno == ENOBUFS ? false : nil }
        byteCount -= result
        var left = result
        for place in 0..<count {
            let part = min(left, writes[offset: place].bytes.readableBytes)
            writes[offset: place].bytes.moveReaderIndex(forwardBy: part)
            left -= part
        }
        return result == offered
    }

    /// Removes the oldest write if all of it has been sent.
    mutating func popSent() -> Write? {
        guard hasFlushed, writes.first?.bytes.readableBytes == 0 else { return nil }
        flushedCount -= 1
        return writes.removeFirst()
    }

    mutating func removeAll() -> CircularBuffer<Write> { exchange(&self, with: PendingWrites()).writes }
}
