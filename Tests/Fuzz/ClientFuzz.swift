// The Swift client on arbitrary responses: its Decoder, its documents and the responses that it
// interprets itself.

import FoundationEssentials
import NIOCore
import NexaWire

@testable import NexaClient

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzClient(_ data: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    guard let input = Input(data, count) else { return -1 }
    switch input.letter {
    case "d":
        let reply = reply(input)
        _ = (try? reply.decode(Record.self), try? reply.elements(of: Record.self), try? reply.elements("list", of: Record.self))
    case "v":
        _ = (try? reply(input).value()).map { "\($0)" }
        guard let document = try? Document(messagePack: input.packed) else { break }
        _ = ("\(document)", try? IndexDescription(document))
    case "h": _ = try? Handshake.welcome(reply(input), from: HostAddress(host: "h"))
    case "c": _ = try? ChangeEvent<Document>(reply(input))
    case "e": _ = reply(input).refusal
    default: return -1
    }
    return 0
}

private func reply(_ input: Input) -> Reply { Reply(type: .success, payload: ByteBuffer(bytes: input.packed)) }

private struct Record: Decodable {
    let flag: Bool?, text: String?, small: Int8?, int: Int?, unsigned: UInt64?, float: Float?, double: Double?
    let date: Date?, data: Data?, uuid: UUID?, decimal: Decimal?, vector: [Float]?, doubles: [Double]?, bytes: [UInt8]?
    let list: [Record]?, map: [String: Int?]?, numbered: [Int: String]?, document: Document?, value: DocumentValue?
}
