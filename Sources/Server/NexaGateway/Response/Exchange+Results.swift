// The responses of the routes on a collection's documents. The node sends only the result, and HTTP
// puts it in an object that also names the collection:
//
//     {"status":"success","database":"…","collection":"…", RESULT}

import NIOCore
import NexaDocuments
import NexaServer
import NexaWire

extension Exchange {
    /// The database in which the node looks for `target`.
    func databaseName(of target: Target) -> String {
        guard let name: String = target.database ?? database, !name.isEmpty else { return CatalogView.defaultDatabase }
        return name
    }

    /// Appends the members before the result.
    func beginResult(in target: Target, _ body: JSONBody) {
        body.append("{\"status\":\"success\",\"database\":")
        body.appendString(databaseName(of: target))
        body.append(",\"collection\":")
        body.appendString(target.collection)
    }

    /// The response whose other members `write` makes of the payload of `frame`.
    func result(
        _ frame: LocalFrame, in target: Target, status: Int = 200,
        _ write: (JSONBody, inout MessagePackReader) throws(MessagePackError) -> Void
    ) async throws(Problem) -> Answer {
        let text: OutputBytes = try await work(on: frame.payload.readableBytes) { () throws(Problem) in
            let body: JSONBody = jsonBody(capacity: frame.payload.readableBytes * 2 + 192)
            beginResult(in: target, body)
            try frame.payload.withMessagePack { (reader: inout MessagePackReader) throws(MessagePackError) in
                try write(body, &reader)
            }
            body.append("}")
            return body.output
        }
        return finish(Answer(status: status, json: text), frame)
    }

    /// For a payload that is a map: its fields.
    func fields(of frame: LocalFrame, in target: Target) async throws(Problem) -> Answer {
        try await result(frame, in: target) { (body: JSONBody, reader: inout MessagePackReader) throws(MessagePackError) in
            for _ in 0..<(try reader.readMapHeader()) { try body.appendMember(&reader) }
        }
    }

    /// For a payload that is an array: the member `name`, and `count`.
    func rows(of frame: LocalFrame, in target: Target, named name: StaticString) async throws(Problem) -> Answer {
        try await result(frame, in: target) { (body: JSONBody, reader: inout MessagePackReader) throws(MessagePackError) in
            var header: MessagePackReader = reader
            body.append(",\"")
            body.append(name)
            body.append("\":")
            try JSONText.write(reader.bytes, into: body.output, style: body.style)
            body.append(count: try header.readArrayHeader())
        }
    }

    /// For the payload of a write with `return: "id"`: `document_id` and `message`.
    func id(of frame: LocalFrame, in target: Target, _ message: StaticString, status: Int = 200) throws(Problem) -> Answer {
        let body: JSONBody = jsonBody()
        beginResult(in: target, body)
        body.append(",\"document_id\":")
        try frame.payload.withMessagePack { (reader: inout MessagePackReader) throws(MessagePackError) in
            try JSONText.write(reader.bytes, into: body.output, style: body.style)
        }
        body.append(message: message)
        body.append("}")
        return finish(Answer(status: status, json: body.output), frame)
    }
}

extension JSONBody {
    func append(count: Int) {
        append(",\"count\":")
        output.appendDecimal(UInt64(count))
    }

    /// `message` needs no escapes.
    func append(message: StaticString) {
        append(",\"message\":\"")
        append(message)
        append("\"")
    }

    /// Appends `document_ids` and `count` from the response to a BATCH_WRITE. Returns the count.
    func appendBatch(_ reader: inout MessagePackReader) throws(MessagePackError) -> Int {
        var count: Int = 0
        for _ in 0..<(try reader.readMapHeader()) {
            let name: UnsafeRawBufferPointer = try reader.readStringBytes()
            if name.equals("count") {
                count = Int(try reader.readInt64())
            } else if name.equals("ids") {
                append(",\"document_ids\":")
                try JSONText.write(try reader.readRawValue(), into: output, style: style)
            } else {
                try reader.skipValue()
            }
        }
        append(count: count)
        return count
    }
}

extension MessagePackReader {
    /// Enters the array of rows in a response to a query or a pipeline, which is that array or a map
    /// that may have it as `documents`. Returns the number of rows.
    mutating func readRowsHeader() throws(MessagePackError) -> Int {
        if nextKind == .array { return try readArrayHeader() }
        for _ in 0..<(try readMapHeader()) {
            if try readStringBytes().equals("documents") { return try readArrayHeader() }
            try skipValue()
        }
        return 0
    }
}
