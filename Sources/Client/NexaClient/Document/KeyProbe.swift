import NexaWire

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Finds the type of a model's `_id` without an instance, by running the model's `init(from:)`.
///
/// The probe has every field. Optional ones are null, and the others get a placeholder, until the
/// model asks for `_id`. A model that rejects every placeholder of an earlier field is not seen through.
struct KeyProbe: Decoder {
    private struct Found: Error {
        let type: Any.Type
    }

    private struct NoPlaceholder: Error {}

    private static let placeholders: [DocumentValue] = [
        .null, "", 0, false, [], [:], .binary([]), "1970-01-01T00:00:00Z", .uuid(UUID()), .objectID(ObjectID()),
        .decimal(DecimalValue("0")!),
    ]

    /// Ends the descent into a recursive model.
    private static let depthMax: Int = 16

    let codingPath: [any CodingKey]
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    /// Nil if `model` does not read `_id`.
    static func keyType<Model: Decodable>(of model: Model.Type) -> Any.Type? {
        do { _ = try Model(from: KeyProbe(codingPath: [])) } catch { return (error as? Found)?.type }
        return nil
    }

    func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        guard codingPath.count < Self.depthMax else { throw NoPlaceholder() }
        return KeyedDecodingContainer(Fields<Key>(codingPath: codingPath))
    }
    func unkeyedContainer() throws -> any UnkeyedDecodingContainer { throw NoPlaceholder() }
    func singleValueContainer() throws -> any SingleValueDecodingContainer { throw NoPlaceholder() }

    private static func firstCase<Value: CaseIterable>(of type: Value.Type) -> Any? { type.allCases.first }

    private struct Fields<Key: CodingKey>: KeyedDecodingContainerProtocol {
        let codingPath: [any CodingKey]
        var allKeys: [Key] { [] }

        private func isKey(_ key: Key) -> Bool { codingPath.isEmpty && key.stringValue == "_id" }

        func contains(_ key: Key) -> Bool { true }
        func decodeNil(forKey key: Key) -> Bool { !isKey(key) }

        func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
            if isKey(key) { throw Found(type: type) }
            for placeholder: DocumentValue in KeyProbe.placeholders {
                if let value: Value = placeholder.decoded(as: type) { return value }
            }
            if let cases = type as? any CaseIterable.Type, let value = KeyProbe.firstCase(of: cases) as? Value { return value }
            return try Value(from: superDecoder(forKey: key))
        }

        func nestedContainer<Nested: CodingKey>(keyedBy type: Nested.Type, forKey key: Key) throws -> KeyedDecodingContainer<
            Nested
        > {
            try superDecoder(forKey: key).container(keyedBy: type)
        }
        func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer { throw NoPlaceholder() }
        func superDecoder() throws -> any Decoder { throw NoPlaceholder() }
        func superDecoder(forKey key: Key) -> any Decoder { KeyProbe(codingPath: codingPath + [key]) }
    }
}
