import NexaWire

extension SortSpec {
    /// The `keys` of an index: as those of a sort, but one field may be `"2dsphere"`. An error about
    /// such a kind of field has the detail `kind`.
    package init?(indexFields bytes: UnsafeRawBufferPointer) throws(DocumentError) {
        let value: MessagePackValue? = try? MessagePackValue(decoding: bytes)
        var fields: [MessagePackValue] = value?.mapValue?.map { [$0.key, $0.value] } ?? value?.arrayValue ?? []
        var spherical: Int?
        for place: Int in fields.indices {
            guard let pair = fields[place].arrayValue, pair.count == 2, let kind: String = pair[1].stringValue else { continue }
            func refusal(_ message: String) -> DocumentError {
                DocumentError(.badRequest, message, details: [.init("field", "keys"), .init("kind", .string(kind))])
            }
            if kind == "2d" { throw refusal("2d indexes are not supported: use \"2dsphere\"") }
            if kind == "hashed" { throw refusal("hashed indexes are not supported: use 1") }
            guard kind == GeoKey.kind else { continue }
            guard spherical == nil else { throw refusal("An index has at most one \"2dsphere\" field") }
            (spherical, fields[place]) = (place, [pair[0], 1])
        }
        guard let spherical else {
            try self.init(fields: bytes)
            return
        }
        let ascending: [UInt8] = MessagePackValue.array(fields).encoded()
        var keys: [Key] = try ascending.span.withUnsafeBytes { bytes throws(DocumentError) in
            try SortSpec(fields: bytes)?.keys ?? []
        }
        keys[spherical] = Key(path: keys[spherical].path, isDescending: false, isSpherical: true)
        self.init(keys: keys)
    }
}

extension SortSpec.Key {
    /// As `keys` of an index has it.
    package var direction: MessagePackValue { isSpherical ? .string(GeoKey.kind) : .int(isDescending ? -1 : 1) }
}
