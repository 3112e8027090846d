import NexaWire

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

// Foundation's `UUID`, `Decimal` and `URL` are stored as a UUID, a decimal and a string. Their own
// `Codable` forms are a string, a map of mantissa words and a map of URL parts. Stored documents may
// have those, so `decodeDirectly` returns nil for them, which selects the type's own `init(from:)`.

extension UUID: DirectlyEncodable, DirectlyDecodable {
    func encodeDirectly(into output: OutputBytes) { UUIDValue(self).encodeDirectly(into: output) }

    static func decodeDirectly(from reader: inout MessagePackReader) throws(MessagePackError) -> UUID? {
        guard reader.nextKind != .string else { return nil }
        return try UUIDValue.decodeDirectly(from: &reader)?.uuid
    }
}

extension Decimal: DirectlyEncodable, DirectlyDecodable {
    func encodeDirectly(into output: OutputBytes) throws {
        guard let value = DecimalValue(exactly: self) else {
            let reason: String = "the Decimal \(self) has more than 34 significant digits: round it"
            throw EncodingError.invalidValue(self, .init(codingPath: [], debugDescription: reason))
        }
        value.encodeDirectly(into: output)
    }

    static func decodeDirectly(from reader: inout MessagePackReader) throws(MessagePackError) -> Decimal? {
        let start: Int = reader.position
        guard reader.nextKind != .map else { return nil }
        switch try DocumentValue.decode(from: &reader) {
        case .int(let number): return Decimal(number)
        case .uint(let number): return Decimal(number)
        case let other:
            guard let value: DecimalValue = other.decimalValue else { throw MessagePackError(.wrongType, at: start) }
            guard let number: Decimal = value.decimal else { throw MessagePackError(.outOfRange, at: start) }
            return number
        }
    }
}

extension URL: DirectlyEncodable, DirectlyDecodable {
    func encodeDirectly(into output: OutputBytes) { output.writeString(absoluteString) }

    static func decodeDirectly(from reader: inout MessagePackReader) throws(MessagePackError) -> URL? {
        let start: Int = reader.position
        guard reader.nextKind != .map else { return nil }
        guard let url = URL(string: try reader.readString()) else { throw MessagePackError(.outOfRange, at: start) }
        return url
    }
}
