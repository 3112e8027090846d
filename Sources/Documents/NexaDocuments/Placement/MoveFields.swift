import NexaDocumentModel
import NexaSystem
import NexaWire

/// The decoder in the initializers of what a move sends and stores. A field that is missing or has
/// the wrong type is a BAD_REQUEST.
package struct MoveFields {
    /// Leaves room for arithmetic.
    static let numberMax: UInt64 = (1 << 62) - 1

    package let map: MessagePackValue

    package init(_ map: MessagePackValue) { self.map = map }

    package func has(_ name: String) -> Bool { map[name] ?? .null != .null }
    package func flag(_ name: String) -> Bool { map[name] == true }

    /// Throws for a field that has none of these names.
    package func checkNames(_ names: String...) throws(DocumentError) {
        guard let other = map.mapValue?.first(where: { !names.contains($0.key.stringValue ?? "") }) else { return }
        let name: String = printable(other.key.stringValue ?? "", characterCountMax: 64)
        throw DocumentError(.badRequest, "Unknown field '\(name)'", details: [.init("field", .string(name))])
    }

    package func read<Value>(_ name: String, _ convert: (MessagePackValue) -> Value?) throws(DocumentError) -> Value {
        guard let value = map[name].flatMap(convert) else {
            throw DocumentError(.badRequest, "'\(name)' is missing or malformed", details: [.init("field", .string(name))])
        }
        return value
    }

    package func text(_ name: String) throws(DocumentError) -> String { try read(name, \.stringValue) }
    package func array(_ name: String) throws(DocumentError) -> [MessagePackValue] { try read(name, \.arrayValue) }
    package func fields(_ name: String) throws(DocumentError) -> MoveFields {
        try read(name) { $0.mapValue == nil ? nil : MoveFields($0) }
    }

    package func number(_ name: String) throws(DocumentError) -> UInt64 {
        try read(name) { $0.intValue.flatMap { (0...Int64(Self.numberMax)).contains($0) ? UInt64($0) : nil } }
    }

    package func texts(_ name: String) throws(DocumentError) -> [String] {
        try read(name) { $0.arrayValue.flatMap { all in all.allSatisfy { $0.stringValue != nil } ? all : nil } }
            .compactMap(\.stringValue)
    }

    package func bytes(_ name: String) throws(DocumentError) -> [UInt8] {
        try read(name) { if case .binary(let bytes) = $0 { bytes } else { nil } }
    }

    package func token(_ name: String) throws(DocumentError) -> StreamPosition {
        try read(name) { if case .binary(let bytes) = $0 { bytes.withUnsafeBytes(ResumeToken.decode) } else { nil } }
    }
}

extension StreamPosition {
    package var token: MessagePackValue { .binary(ResumeToken.encode(self)) }
}
