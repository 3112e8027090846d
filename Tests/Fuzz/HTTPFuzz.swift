// What arrives over HTTP: whole requests, their path, parameters, headers, tokens and body, also
// compressed, and the responses of etcd, S3 and a trace collector.

import HTTPTypes
import NIOCore
import NIOHTTP1
import NexaCluster
import NexaCompression
import NexaServer
import NexaTelemetry
import NexaTransactions
import NexaWire

@testable import NexaGateway
@testable import NexaObjectStore

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzHTTP(_ data: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    guard let input = Input(data, count) else { return -1 }
    switch input.letter {
    case "p":
        for method in [HTTPRequest.Method.get, .post, .put, .delete] { _ = try? Route(path: input.text, method: method) }
        precondition(PercentCoding.decode(PercentCoding.encode(input.text)[...]) == input.text)
    case "m":
        let parser = RequestParser()
        for read in input.array.split(separator: UInt8(ascii: "|")) {
            try? Array(read).withUnsafeBytes { try parser.parse($0) }
            parser.removeParts()
        }
        try? parser.finish()
    case "q":
        guard let parameters = try? QueryParameters(input.text) else { break }
        _ = (try? parameters.document(), try? QueryDescription(parameters))
    case "h":
        let text = input.text
        _ = (Acceptance(text).quality(of: "application/json"), EntityTag.Condition(text), Preference(text))
        _ = HostCheck(listensOn: "127.0.0.1", allowedHosts: ["db.example"]).accepts(text)
        _ = (TraceContext(traceparent: input.bytes), PositionToken(text: text))
        if let position = UploadPosition(offset: text) { precondition(UploadPosition(offset: position.offset) == position) }
    case "z":
        inflate(input.bytes, GzipDecoder())
        inflate(input.bytes, ZstdDecoder(windowLogMax: 23, advice: ""))
    case "i":
        _ = (IDType.allCases.map { $0.key(input.text) }, AmbiguousID(input.text))
    case "c":
        for text in [input.text, Base64.encode(Array(input.bytes), as: .url)] {
            if let cursor = PageCursor(text) { precondition(PageCursor(cursor.text) == cursor) }
        }
    case "r":
        guard let token = input.packed.withUnsafeBytes(RetryToken.init(decoding:)) else { break }
        precondition(token.encoded.withUnsafeBytes(RetryToken.init(decoding:)) == token)
    case "b", "B":
        guard let body = try? RequestJSON.parse(ByteBuffer(bytes: input.bytes)) else { break }
        _ = (try? QueryDescription(RequestMap(body), QueryParameters(nil)), PageOrder(body), PageProjection(body))
    case "l":
        var lines = LineSplitter()
        for piece in input.array.split(separator: UInt8(ascii: "|")) {
            lines.append(ByteBuffer(bytes: piece))
            while lines.next() != nil {}
        }
        lines.finish()
        while lines.next() != nil {}
    case "e":
        for status in [200, 400] {
            let response = EtcdResponse(status: status, body: input.array)
            _ = (try? response.value(), response.refusal)
        }
    case "o":
        for status in [HTTPResponseStatus.ok, .badRequest, .tooManyRequests] {
            let headers: HTTPHeaders = ["Retry-After": input.text, "Content-Type": "application/x-protobuf"]
            _ = ExportOutcome(HTTPResponseHead(version: .http1_1, status: status, headers: headers), body: input.array, now: 1)
        }
    case "x":
        var listing = try? S3Listing(S3URL("s3://bucket/r"), folder: "log", after: nil)
        try? listing?.add(XMLTree.parse(input.array))
    case "s":
        let receiver = NexaObjectStore.HTTPConnection.Receiver(cancellation: Cancellation(), bodyByteCountMax: 1024)
        for line in input.array.split(separator: UInt8(ascii: "\n")) {
            _ = line.withUnsafeBytes { receiver.receive($0, isHeader: !receiver.isHeaderComplete) }
        }
        receiver.response.status = 206
        _ = receiver.response.extent
    case "a": _ = AdminReply(method: "GET", path: input.text, hosts: ["localhost"], source: HealthyFollower())
    default: return -1
    }
    return 0
}

/// A step that neither consumes nor produces would make the reader of a body spin.
private func inflate(_ body: UnsafeRawBufferPointer, _ codec: any DecompressionCodec) {
    var (rest, room, byteCount) = (body, [UInt8](repeating: 0, count: 4096), 0)
    while !rest.isEmpty, byteCount < 1 << 20 {
        let step = room.withUnsafeMutableBytes { codec.decompress(rest, into: $0) }
        guard step.fault == nil else { return }
        precondition(step.consumed + step.produced > 0)
        rest = UnsafeRawBufferPointer(rebasing: rest[step.consumed...])
        byteCount += step.produced
    }
}

private struct HealthyFollower: AdminSource {
    func metricsText() -> String { "" }
    func healthProblem() -> String? { nil }
    func isDamaged() -> Bool { false }
    func isReady() -> Bool { true }
    func isLeader() -> Bool { false }
    func stalenessMilliseconds() -> Int? { 10 }
}
