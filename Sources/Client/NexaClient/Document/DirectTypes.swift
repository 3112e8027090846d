import Logging
import NexaWire

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

// Types with a MessagePack form that their `Codable` implementation does not produce: documents and values keep their bytes,
// dates become timestamps, data and vectors become binary values.

extension Document: Codable, DirectlyEncodable, DirectlyDecodable {
    func encodeDirectly(into output: OutputBytes) { write(into: output) }

    static func decodeDirectly(from reader: inout MessagePackReader) throws(MessagePackError) -> Document? {
        guard reader.nextKind == .map else { throw MessagePackError(.wrongType, at: reader.position) }
        return Document(copying: try reader.readRawValue())
    }

    public init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: FieldName.self)
        var entries: [(String, DocumentValue)] = []
        for key in container.allKeys { entries.append((key.stringValue, try container.decode(DocumentValue.self, forKey: key))) }
        self.init(entries)
    }

    public func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: FieldName.self)
        for (name, value) in entries { try container.encode(value, forKey: FieldName(stringValue: name)) }
    }
}

private struct FieldName: CodingKey {
    let stringValue: String
    var intValue: Int? { nil }
    init(stringValue: String) { self.stringValue = stringValue }
    init?(intValue: Int) { nil }
}

extension DocumentValue: Codable, DirectlyEncodable, DirectlyDecodable {
    func encodeDirectly(into output: OutputBytes) { encode(into: output) }

    static func decodeDirectly(from reader: inout MessagePackReader) throws(MessagePackError) -> DocumentValue? {
        try decode(from: &reader)
    }

    /// For formats other than MessagePack, as far as these can represent the value.
    public init(from decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        if container.decodeNil() {
            self = .null
        } else if let flag = try? container.decode(Bool.self) {
            self = .bool(flag)
        } else if let number = try? container.decode(Int64.self) {
            self = .int(number)
        } else if let number = try? container.decode(UInt64.self) {
            self = .uint(number)
        } else if let number = try? container.decode(Double.self) {
            self = .double(number)
        } else if let text = try? container.decode(String.self) {
            self = .string(text)
        } else if let elements = try? container.decode([DocumentValue].self) {
            self = .array(elements)
        } else {
            self = .document(try container.decode(Document.self))
        }
    }

    public func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        switch self {
        case .null: try container.encodeNil()
        case .bool(let flag): try container.encode(flag)
        case .int(let number): try container.encode(number)
        case .uint(let number): try container.encode(number)
        case .float(let number): try container.encode(number)
        case .double(let number): try container.encode(number)
        case .string(let text): try container.encode(text)
        case .binary(let bytes): try container.encode(Data(bytes))
        case .array(let elements): try container.encode(elements)
        case .document(let document): try container.encode(document)
        case .ext:
            throw EncodingError.invalidValue(
                self, .init(codingPath: encoder.codingPath, debugDescription: "only MessagePack has extension values"))
        }
    }
}

/// A vector. Documents store it as little-endian float32 in a `bin`, the form that a vector search reads fastest. Lists of
/// numbers can be read as vectors too.
public struct Vector: Sendable, Hashable, Codable, ExpressibleByArrayLiteral, DirectlyEncodable, DirectlyDecodable {
    public var elements: [Float]

    public init(_ elements: [Float]) { self.elements = elements }
    public init(arrayLiteral elements: Float...) { self.elements = elements }

    func encodeDirectly(into output: OutputBytes) { VectorBytes.encode(elements).withUnsafeBytes { output.writeBin($0) } }

    static func decodeDirectly(from reader: inout MessagePackReader) throws(MessagePackError) -> Vector? {
        let start = reader.position
        guard let elements = try DocumentValue.decode(from: &reader).vectorValue else {
            throw MessagePackError(.wrongType, at: start)
        }
        return Vector(elements)
    }

    public init(from decoder: any Decoder) throws { elements = try decoder.singleValueContainer().decode([Float].self) }
    public func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(elements)
    }
}

extension Data: DirectlyEncodable, DirectlyDecodable {
    func encodeDirectly(into output: OutputBytes) { withUnsafeBytes { output.writeBin($0) } }

    static func decodeDirectly(from reader: inout MessagePackReader) throws(MessagePackError) -> Data? {
        Data(try reader.readBinBytes())
    }
}

extension Date: DirectlyEncodable, DirectlyDecodable {
    func encodeDirectly(into output: OutputBytes) throws {
        let whole = timeIntervalSince1970.rounded(.down)
        guard let seconds = Int64(exactly: whole) else {
            throw EncodingError.invalidValue(self, .init(codingPath: [], debugDescription: "the date is not finite"))
        }
        let timestamp = Timestamp(seconds: seconds, nanoseconds: nanoseconds(from: whole))
        timestamp.body.withUnsafeBytes { output.writeExt(type: -1, $0) }
    }

    /// The fraction of the second in the coarsest unit that gives the same date back. A `Date` is a double, which represents
    /// most milliseconds only approximately; all its nanoseconds would show other clients a slightly different time than the
    /// one that was written.
    private func nanoseconds(from whole: Double) -> UInt32 {
        let fraction = timeIntervalSince1970 - whole
        for (unit, nanoseconds) in [(1e3, UInt32(1_000_000)), (1e6, 1000)] {
            let count = (fraction * unit).rounded()
            let rounded = Date(timeIntervalSince1970: whole + count / unit)
            if count < unit, rounded.timeIntervalSince1970 == timeIntervalSince1970 { return UInt32(count) * nanoseconds }
        }
        return UInt32(min(999_999_999, (fraction * 1e9).rounded()))
    }

    static func decodeDirectly(from reader: inout MessagePackReader) throws(MessagePackError) -> Date? {
        let start = reader.position
        // `_created_at` and `_updated_at` are strings.
        if reader.nextKind == .string {
            guard let timestamp = Timestamp(text: try reader.readString()) else { throw MessagePackError(.outOfRange, at: start) }
            return Date(timestamp)
        }
        let (type, body) = try reader.readExt()
        guard type == -1, let timestamp = Timestamp(body) else { throw MessagePackError(.wrongType, at: start) }
        let date = Date(timestamp)
        let whole = date.timeIntervalSince1970.rounded(.down)
        if Int64(exactly: whole) != timestamp.seconds || date.nanoseconds(from: whole) != timestamp.nanoseconds {
            _ = roundingWarning
        }
        return date
    }

    /// Logs once per process, because a static constant is initialized at its first use.
    private static let roundingWarning: Void = Logger(label: "nexadb.client").warning(
        "A timestamp was rounded to the precision of Date; a property of the type DocumentValue keeps it exactly")

    private init(_ timestamp: Timestamp) {
        self.init(timeIntervalSince1970: Double(timestamp.seconds) + Double(timestamp.nanoseconds) / 1e9)
    }
}
