/// Vector, text and hybrid searches.

import NexaServer
import NexaWire

extension Exchange {
    /// Sends the search in `map` as a request of `type`, which may be EXPLAIN.
    func search(_ target: Target, _ type: MessageType, _ map: RequestMap) async throws(Problem) -> Answer {
        var search = NodeRequest(type)
        search.add(target, self)
        search.add(map, renaming: ["fields": "projection"])
        try search.add(flags: ["include_vector", "rev"], parameters, beside: map)
        if map.value("include_vector") == nil, parameters.text("include_vector") == nil { search.add("include_vector", false) }
        try search.addReadOptions(self)
        let frame: LocalFrame = try await ask(search.frame())
        if type == .explain { return try await success(frame) }
        guard type == .vectorSearch else { return try await rows(of: frame, in: target, named: "results") }
        return try await result(frame, in: target) { (body: JSONBody, reader: inout MessagePackReader) throws(MessagePackError) in
            body.append(",\"results\":")
            body.append(count: try body.appendNeighbors(&reader))
        }
    }
}

extension JSONBody {
    /// Appends an array of `{id, score, document}`, or of such arrays, with the names that HTTP has for
    /// those fields. Returns its length.
    fileprivate func appendNeighbors(_ reader: inout MessagePackReader) throws(MessagePackError) -> Int {
        let count: Int = try reader.readArrayHeader()
        append("[")
        for index in 0..<count {
            if index > 0 { append(",") }
            if reader.nextKind == .array { _ = try appendNeighbors(&reader) } else { try appendNeighbor(&reader) }
        }
        append("]")
        return count
    }

    private func appendNeighbor(_ reader: inout MessagePackReader) throws(MessagePackError) {
        append("{")
        for index in 0..<(try reader.readMapHeader()) {
            if index > 0 { append(",") }
            let name: UnsafeRawBufferPointer = try reader.readStringBytes()
            if name.equals("id") {
                append("\"document_id\"")
            } else if name.equals("score") {
                append("\"similarity\"")
            } else {
                JSONText.writeString(name, into: output)
            }
            append(":")
            try JSONText.write(try reader.readRawValue(), into: output, style: style)
        }
        append("}")
    }
}
