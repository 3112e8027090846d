/// Translates answers of the node into JSON: `{"status":"success",...}` with the fields of the node's map, directly from bytes
/// to bytes.

import HTTPTypes
import NIOCore
import NexaServer
import NexaWire

/// JSON text that is being written.
struct JSONBody {
    let output: OutputBytes
    let style: JSONText.Style

    var text: String { output.withUnsafeBytes { String(decoding: $0, as: UTF8.self) } }

    /// Appends finished JSON text.
    func append(_ text: StaticString) { output.append(text: text) }

    func append(string: String) { output.append(string: string) }

    func appendString(_ text: String) {
        var text = text
        text.withUTF8 { JSONText.writeString(UnsafeRawBufferPointer($0), into: output) }
    }

    func append(id: DocumentKey) {
        // Every id has a form in JSON.
        id.value.encoded().withUnsafeBytes { try? JSONText.write($0, into: output, style: style) }
    }

    /// Appends a MessagePack value as JSON.
    func append(raw value: UnsafeRawBufferPointer) throws(Problem) {
        do throws(MessagePackError) { try JSONText.write(value, into: output, style: style) } catch { throw Self.unreadable }
    }

    /// Appends `,"name":` and answers the name.
    func appendName(_ reader: inout MessagePackReader) throws(MessagePackError) -> UnsafeRawBufferPointer {
        let name = try reader.readStringBytes()
        append(",")
        JSONText.writeString(name, into: output)
        append(":")
        return name
    }

    /// Appends `,"name":value`.
    func appendMember(_ reader: inout MessagePackReader) throws(MessagePackError) {
        _ = try appendName(&reader)
        try JSONText.write(try reader.readRawValue(), into: output, style: style)
    }

    static var unreadable: Problem { Problem(.internal, "The node's response cannot be decoded") }
}

extension JSONBody {
    init(style: JSONText.Style, capacity: Int = 512) { self.init(output: OutputBytes(capacity: capacity), style: style) }
}

extension Exchange {
    /// `{"status":"success",...}` with the fields of the node's answer.
    func success(_ frame: LocalFrame, status: Int = 200) async throws(Problem) -> Answer {
        let text = try await work(on: frame.payload.readableBytes) { () throws(Problem) in
            let body = jsonBody(capacity: frame.payload.readableBytes * 2 + 64)
            try frame.payload.withMessagePack { (reader: inout MessagePackReader) throws(MessagePackError) in
                body.append("{\"status\":\"success\"")
                for _ in 0..<(try reader.readMapHeader()) { try body.appendMember(&reader) }
                body.append("}")
            }
            return body.output
        }
        return finish(Answer(status: status, json: text), frame)
    }

    /// Adds the headers for the node's position and for SLOW_DOWN.
    func finish(_ answer: consuming Answer, _ frame: LocalFrame) -> Answer {
        answer.token = frame.token
        if frame.isSlowDown { answer.fields[.nexaSlowDown] = "1" }
        return answer
    }
}

extension ByteBuffer {
    /// Reads the bytes as MessagePack. They come from the node in this process, so a failure is an error in the program.
    func withMessagePack<Result>(
        _ body: (inout MessagePackReader) throws(MessagePackError) -> Result
    ) throws(Problem) -> Result {
        var result: Result?
        withUnsafeReadableBytes { bytes in
            var reader = MessagePackReader(bytes)
            do throws(MessagePackError) { result = try body(&reader) } catch {}
        }
        guard let result else { throw JSONBody.unreadable }
        return result
    }
}
