import NIOCore
import NexaWire

// Decodes the payloads of answers, after `Reply.check` has checked them.

extension Reply {
    /// Decodes the payload, which has to be a map, as `type`.
    func decode<Value: Decodable>(_ type: Value.Type) throws(NexaError) -> Value {
        try payload.withUnsafeReadableBytes { raw throws(NexaError) in
            try check(raw, is: .map)
            // `Value` is `Document` here; `as!` would look up that conversion again.
            if type == Document.self { return unsafeBitCast(Document(copying: raw), to: Value.self) }
            return try Reply.decoding { try MessagePackDecoder(raw).decode(type) }
        }
    }

    /// Decodes the elements of the payload, which has to be a list, as `type`.
    func elements<Value: Decodable>(of type: Value.Type) throws(NexaError) -> [Value] {
        try payload.withUnsafeReadableBytes { raw throws(NexaError) in
            try check(raw, is: .array)
            return try Reply.elements(of: type, raw, at: 0)
        }
    }

    /// Decodes the list under `name` in the payload, which has to be a map, as values of `type`.
    func elements<Value: Decodable>(_ name: String, of type: Value.Type) throws(NexaError) -> [Value] {
        try payload.withUnsafeReadableBytes { raw throws(NexaError) in
            try check(raw, is: .map)
            guard let reader = Document.find(name, in: raw), reader.nextKind == .array else {
                throw NexaError(.protocolViolation, "A \(self.type.name) response has no array '\(name)'")
            }
            return try Reply.elements(of: type, raw, at: reader.position)
        }
    }

    /// Decodes the elements of the list at `position` in bytes that were checked.
    private static func elements<Value: Decodable>(
        of type: Value.Type, _ raw: UnsafeRawBufferPointer, at position: Int
    ) throws(NexaError) -> [Value] {
        try decoding {
            var reader = MessagePackReader(raw, position: position)
            let count = try reader.readArrayHeader()
            var values: [Value] = []
            values.reserveCapacity(min(count, raw.count))
            if type == Document.self {
                for _ in 0..<count {
                    guard reader.nextKind == .map else { throw MessagePackError(.wrongType, at: reader.position) }
                    values.append(Document(copying: try reader.readRawValue()) as! Value)
                }
                return values
            }
            if type == Document?.self {
                for _ in 0..<count {
                    var document: Document?
                    if !reader.readNilIfPresent() { document = try Document.decodeDirectly(from: &reader) }
                    values.append(unsafeBitCast(document, to: Value.self))
                }
                return values
            }
            let decoder = MessagePackDecoder(raw)
            for _ in 0..<count {
                let start = reader.position
                try reader.skipValue()
                values.append(try decoder.decode(type, at: start..<reader.position))
            }
            return values
        }
    }

    /// Decodes the payload, whatever its type.
    func value() throws(NexaError) -> DocumentValue {
        try payload.withUnsafeReadableBytes { raw throws(NexaError) in
            guard let kind = MessagePackReader(raw).nextKind else {
                throw NexaError(.protocolViolation, "A \(type.name) response has no payload")
            }
            try check(raw, is: kind)
            return try Reply.decoding {
                var reader = MessagePackReader(raw)
                return try DocumentValue.decode(from: &reader)
            }
        }
    }

    /// Runs `body`. A document that does not fit the program's type is `validation`, not `protocolViolation`: the node is not
    /// at fault.
    static func decoding<Value>(_ body: () throws -> Value) throws(NexaError) -> Value {
        do { return try body() } catch { throw NexaError(.validation, "The document does not fit the type: \(describe(error))") }
    }

    static func describe(_ error: any Error) -> String {
        func place(_ keys: [any CodingKey], _ reason: String) -> String {
            let path = keys.map(\.stringValue).joined(separator: ".")
            return path.isEmpty ? reason : "'\(path)': \(reason)"
        }
        switch error {
        case DecodingError.keyNotFound(_, let context), DecodingError.typeMismatch(_, let context),
            DecodingError.valueNotFound(_, let context), DecodingError.dataCorrupted(let context):
            return place(context.codingPath, context.debugDescription)
        case EncodingError.invalidValue(_, let context): return place(context.codingPath, context.debugDescription)
        default: return "\(error)"
        }
    }
}

extension Document {
    /// Decodes the document as `type`; throws `validation` if it does not fit.
    public func decode<Value: Decodable>(_ type: Value.Type) throws(NexaError) -> Value {
        try Reply.decoding { try bytes.withUnsafeBytes { raw in try MessagePackDecoder(raw).decode(type) } }
    }

    /// Encodes `value` as a document; throws `validation` if it does not encode as a map.
    ///
    /// Optionals that are nil are left out. If that removes a condition, requests refuse the document as a filter.
    public init<Value: Encodable>(encoding value: Value) throws(NexaError) { try self.init(encoding: value, ignoringNil: false) }

    /// Encodes `value` as a document. With `ignoringNil`, it is a valid filter without the conditions that are nil.
    public init<Value: Encodable>(encoding value: Value, ignoringNil: Bool) throws(NexaError) {
        let encoder = MessagePackEncoder(into: OutputBytes(capacity: 256))
        if !ignoringNil { encoder.omittedFields = (value as? Document)?.omittedFields ?? [] }
        try Request.encodeDocument(value, with: encoder)
        self.init(copying: encoder.output.bytes)
        omittedFields = encoder.omittedFields ?? []
    }
}

extension Request {
    /// Appends `value`, which has to encode as a map.
    static func encodeDocument<Value: Encodable>(_ value: Value, into output: OutputBytes) throws(NexaError) {
        if let document = value as? Document { return document.write(into: output) }
        try encodeDocument(value, with: MessagePackEncoder(into: output))
    }

    static func encodeDocument<Value: Encodable>(_ value: Value, with encoder: MessagePackEncoder) throws(NexaError) {
        let start = encoder.output.byteCount
        do {
            try encoder.encode(value)
        } catch {
            throw NexaError(.validation, "\(Value.self) cannot be encoded: \(Reply.describe(error))")
        }
        guard MessagePackReader(UnsafeRawBufferPointer(rebasing: encoder.output.bytes[start...])).nextKind == .map else {
            throw NexaError(.validation, "\(Value.self) does not encode as a document")
        }
    }
}
