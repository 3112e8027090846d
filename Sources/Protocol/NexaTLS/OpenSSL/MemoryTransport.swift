/// The encrypted bytes of one connection, in place of a socket: OpenSSL reads `input` and appends to `output`. Unlike OpenSSL's
/// own memory BIO, it holds no memory once the bytes are taken.

import COpenSSL
import NIOCore

final class MemoryTransport {
    var input = UnsafeRawBufferPointer(start: nil, count: 0)
    var output = ByteBuffer()

    /// A `BIO` on this transport, which has to outlive it.
    func makeBIO() -> OpaquePointer? {
        guard let bio = BIO_new(Self.method) else { return nil }
        BIO_set_data(bio, Unmanaged.passUnretained(self).toOpaque())
        BIO_set_init(bio, 1)
        return bio
    }

    private static func of(_ bio: OpaquePointer?) -> MemoryTransport {
        Unmanaged.fromOpaque(BIO_get_data(bio)).takeUnretainedValue()
    }

    /// A `BIO_METHOD`; it does not change after it is made.
    nonisolated(unsafe) private static let method: OpaquePointer? = {
        let method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "memory transport")
        BIO_meth_set_read(method) { bio, target, capacity in
            let retry = BIO_FLAGS_READ | BIO_FLAGS_SHOULD_RETRY
            let count = MemoryTransport.of(bio).read(into: UnsafeMutableRawBufferPointer(start: target, count: Int(capacity)))
            if count == 0 { BIO_set_flags(bio, retry) } else { BIO_clear_flags(bio, retry) }
            return count == 0 ? -1 : Int32(count)
        }
        BIO_meth_set_write(method) { bio, source, count in
            Int32(MemoryTransport.of(bio).output.writeBytes(UnsafeRawBufferPointer(start: source, count: Int(count))))
        }
        BIO_meth_set_ctrl(method) { _, command, _, _ in command == BIO_CTRL_FLUSH ? 1 : 0 }
        return method
    }()

    private func read(into target: UnsafeMutableRawBufferPointer) -> Int {
        let count = min(input.count, target.count)
        target.copyMemory(from: UnsafeRawBufferPointer(rebasing: input[..<count]))
        input = UnsafeRawBufferPointer(rebasing: input[count...])
        return count
    }
}
