/// Splits a stream of bytes, which arrives in pieces of any size, into lines. Blank lines are skipped, and a carriage return at
/// the end of a line is removed.

import NIOCore

package struct LineSplitter {
    /// Received bytes that `next` has not answered yet.
    private var rest = ByteBuffer()
    /// There is no line break before this index of `rest`.
    private var seen = 0
    private var isFinished = false

    package init() {}

    package mutating func append(_ bytes: ByteBuffer) {
        var bytes = bytes
        if rest.readableBytes == 0 {
            rest = bytes
            seen = rest.readerIndex
        } else {
            // Frees the memory of the lines that were answered; the start of an incomplete line remains.
            seen -= rest.readerIndex
            if rest.capacity > 1 << 20, rest.readerIndex > rest.readableBytes {
                rest = ByteBuffer(bytes: rest.readableBytesView)
            } else {
                rest.discardReadBytes()
            }
            rest.writeBuffer(&bytes)
        }
    }

    /// Bytes of memory in use.
    package var capacity: Int { rest.capacity }

    /// Ends the input: the remaining bytes are the last line.
    package mutating func finish() { isFinished = true }

    /// Number of received bytes that `next` has not answered yet.
    package var partByteCount: Int { rest.readableBytes }

    package mutating func next() -> ByteBuffer? {
        while rest.readableBytes > 0 {
            let view = rest.readableBytesView
            let end = view[max(seen, view.startIndex)...].firstIndex(of: UInt8(ascii: "\n"))
            guard let end = end ?? (isFinished ? view.endIndex : nil) else {
                seen = view.endIndex
                return nil
            }
            var line = rest.readSlice(length: end - view.startIndex) ?? ByteBuffer()
            rest.moveReaderIndex(forwardBy: min(1, rest.readableBytes))
            seen = rest.readerIndex
            if line.readableBytesView.last == UInt8(ascii: "\r") { line.moveWriterIndex(to: line.writerIndex - 1) }
            if line.readableBytesView.contains(where: { $0 != 0x20 && $0 != 0x09 }) { return line }
        }
        return nil
    }
}
