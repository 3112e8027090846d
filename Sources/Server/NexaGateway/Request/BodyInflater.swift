import HTTPTypes
import NIOCore
import NexaCommands
import NexaCompression
import NexaResources
import NexaWire

/// Decompresses the body of a request as it arrives, one block at a time and off the event loop. Its
/// readers apply their limits to the output. Because lines have no limit of their total length, the
/// output is also bounded by the input.
///
/// `@unchecked Sendable`: one task reads a body at a time.
final class BodyInflater: @unchecked Sendable {
    private static let blockByteCount: Int = 128 << 10
    /// Just below the most that gzip can reach. zstd reaches thirty times as much.
    private static let ratioMax: Int = 1_000
    /// 8 MiB, the limit of RFC 9659.
    private static let zstdWindowLogMax: Int = 23

    private let exchange: Exchange
    private let codec: any DecompressionCodec
    private var input = ByteBuffer()
    private var (inputByteCount, outputByteCount): (Int, Int) = (0, 0)
    /// The last block was full, so the codec may have more output without more input.
    private var mayHaveOutput: Bool = false
    private var window: (claim: BufferClaim, byteCount: Int)?

    private init(_ exchange: Exchange, _ codec: any DecompressionCodec) { (self.exchange, self.codec) = (exchange, codec) }

    /// Nil for a body without a coding.
    static func make(for exchange: Exchange) throws(Problem) -> BodyInflater? {
        guard exchange.request.headers.contains(.contentEncoding), let make = try codec(for: exchange) else { return nil }
        return BodyInflater(exchange, make())
    }

    /// What makes the codec of the body's coding. Refuses any but one gzip or zstd.
    static func codec(for exchange: Exchange) throws(Problem) -> (() -> any DecompressionCodec)? {
        guard let field = exchange.request.headers[.contentEncoding] else { return nil }
        let codings: [String] = FieldList(field).map { $0.lowercased() }.filter { $0 != "identity" }
        // Anyone can send a login, so it may not cost a window.
        let isAccepted: Bool = exchange.route != .logIn
        switch codings {
        case []: return nil
        case ["gzip"] where isAccepted, ["x-gzip"] where isAccepted: return { GzipDecoder() }
        case ["zstd"] where isAccepted:
            return { ZstdDecoder(windowLogMax: zstdWindowLogMax, advice: "use a level of at most 19") }
        default:
            let accepted: String = isAccepted ? "gzip, zstd, identity" : "identity"
            var problem = Problem(.unsupportedMediaType, "Content-Encoding \(field) is not supported: use one of \(accepted)")
            problem.fields[.acceptEncoding] = accepted
            throw problem
        }
    }

    /// The next bytes of the output; nil at its end. Throws a `Problem`, or the connection's error.
    func nextBytes() async throws -> ByteBuffer? {
        while true {
            if input.readableBytes == 0, !mayHaveOutput {
                guard let part = try await exchange.request.body.nextBytes() else {
                    window = nil
                    guard codec.isAtBoundary || inputByteCount == 0 else {
                        throw Self.closing(.badPayload, "The body is truncated: its \(codec.name) stream does not end")
                    }
                    return nil
                }
                input = part
                inputByteCount += part.readableBytes
            }
            let block: ByteBuffer = try await exchange.work(on: Self.blockByteCount) { () throws(Problem) in try inflateBlock() }
            try checkBounds()
            if block.readableBytes > 0 { return block }
        }
    }

    private func inflateBlock() throws(Problem) -> ByteBuffer {
        var (block, step): (ByteBuffer, DecompressionStep) = (ByteBuffer(), DecompressionStep())
        block.writeWithUnsafeMutableBytes(minimumWritableBytes: Self.blockByteCount) { room in
            let room = UnsafeMutableRawBufferPointer(rebasing: room[..<Self.blockByteCount])
            // A body of many small members would otherwise change threads for each.
            var produced: Int = 0
            repeat {
                step = input.withUnsafeReadableBytes { codec.decompress($0, into: .init(rebasing: room[produced...])) }
                input.moveReaderIndex(forwardBy: step.consumed)
                produced += step.produced
            } while step.fault == nil && input.readableBytes > 0 && produced < room.count
            return produced
        }
        if let fault = step.fault {
            throw Self.closing(.badPayload, "The body cannot be decompressed as \(codec.name): \(fault)")
        }
        mayHaveOutput = block.readableBytes == Self.blockByteCount
        outputByteCount += block.readableBytes
        return block
    }

    /// The claim never waits, because the reader may hold one of its own.
    private func checkBounds() throws(Problem) {
        guard outputByteCount <= exchange.node.limits.frameByteCountMax + Self.ratioMax * inputByteCount else {
            throw Self.closing(
                .tooLarge, "The body inflates to more than max-frame and \(Self.ratioMax) times its size: compress it less")
        }
        // A window is touched only as far as it has been filled.
        let used: Int = min(codec.windowByteCount, outputByteCount)
        guard used > max(window?.byteCount ?? 0, BufferBudget.smallByteCount) else { return }
        window = nil
        guard let claim = exchange.node.buffers.claim(codec.windowByteCount, for: .input) else {
            throw Self.closing(
                .overloaded, "There is no room to decompress the body: other requests use all buffers (max-buffers)")
        }
        window = (claim, codec.windowByteCount)
    }

    private static func closing(_ kind: Problem.Kind, _ detail: String) -> Problem {
        var problem = Problem(kind, detail)
        problem.closesConnection = true
        return problem
    }
}
