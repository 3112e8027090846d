/// Writes the responses of one connection as HTTP/1. Each write first waits while the client does
/// not take earlier ones, and throws if the connection is closed.
///
/// `@unchecked Sendable`: confined to the event loop.

import HTTPTypes
import NIOCore
import NIOHTTP1
import NexaWire

final class AnswerWriter: @unchecked Sendable {
    private let codec: HTTPCodec
    private var isChunked: Bool = false

    init(_ codec: HTTPCodec) { self.codec = codec }

    func writeContinue() async throws {
        try await codec.waitUntilWritable()
        codec.output.append(text: "HTTP/1.1 100 Continue\r\n\r\n")
    }

    /// Returns whether the connection accepts another request. `stamp` is nil only for input that is
    /// not a request.
    func write(_ answer: Answer, _ stamp: ResponseStamp?, omitsBody: Bool) async throws -> Bool {
        try await codec.waitUntilWritable()
        switch answer.body {
        case .none: writeHead(answer, stamp, byteCount: 0)
        case .text(let text):
            writeHead(answer, stamp, byteCount: text.byteCount)
            if !omitsBody { codec.output.append(text.bytes) }
        case .bytes(let bytes):
            writeHead(answer, stamp, byteCount: bytes.readableBytes)
            if !omitsBody { codec.write(bytes) }
        case .large(let body):
            writeHead(answer, stamp, byteCount: body.text.byteCount)
            if !omitsBody { try await body.write(to: self) }
            try await codec.waitUntilWritable()
        case .stream(let writeBody), .sized(_, let writeBody):
            let byteCount: Int? = if case .sized(let count, _) = answer.body { count } else { nil }
            writeHead(answer, stamp, byteCount: byteCount)
            guard try await writeBody(self) == .complete else {
                codec.finish()
                return false
            }
            try await codec.waitUntilWritable()
            if isChunked { codec.output.append(text: "0\r\n\r\n") }
        }
        return codec.endResponse()
    }

    /// Sends the next part of a body at once.
    func write(_ bytes: ByteBuffer) async throws {
        try await codec.waitUntilWritable()
        // An empty chunk would end the body.
        guard bytes.readableBytes > 0 else { return }
        if isChunked {
            codec.output.appendHexadecimal(UInt64(bytes.readableBytes))
            codec.output.append(text: "\r\n")
        }
        codec.write(bytes)
        if isChunked { codec.output.append(text: "\r\n") }
        codec.flush()
    }

    /// `byteCount` is nil for a body of unknown length.
    private func writeHead(_ answer: Answer, _ stamp: ResponseStamp?, byteCount: Int?) {
        let (closes, isOld) = codec.beginResponse(closes: answer.closesConnection, isFramed: byteCount != nil)
        isChunked = byteCount == nil && !isOld
        let output: OutputBytes = codec.output
        if isOld { output.append(text: "HTTP/1.0 ") } else { output.append(text: "HTTP/1.1 ") }
        output.appendDecimal(UInt64(answer.status))
        output.append(text: " ")
        output.append(string: HTTPResponseStatus(statusCode: answer.status).reasonPhrase)
        answer.writeHeaders(to: output)
        stamp?.write(to: output, hasCacheControl: !answer.fields.isEmpty && answer.fields.contains(.cacheControl))
        if let byteCount, answer.status != 204, answer.status != 304 {
            output.append(text: "\r\nContent-Length: ")
            output.appendDecimal(UInt64(byteCount))
        }
        if closes {
            output.append(text: "\r\nConnection: close")
        } else if isOld {
            output.append(text: "\r\nConnection: keep-alive")
        }
        if isChunked { output.append(text: "\r\ntransfer-encoding: chunked") }
        output.append(text: "\r\n\r\n")
    }
}

extension Answer {
    /// Each line begins with the end of the one before.
    fileprivate func writeHeaders(to output: OutputBytes) {
        if let type {
            output.append(text: "\r\nContent-Type: ")
            output.append(string: type)
        }
        if let token {
            output.append(text: "\r\nX-Nexa-Token: ")
            output.appendDecimal(token.epoch)
            output.append(text: ":")
            output.appendDecimal(token.lsn)
        }
        if !fields.isEmpty { output.append(fields) }
        if let revision {
            output.append(text: "\r\nETag: \"")
            output.appendDecimal(revision)
            output.append(text: "\"")
        }
    }
}
