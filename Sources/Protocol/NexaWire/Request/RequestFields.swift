// A request's fields as slices of its payload: one pass over the top-level map (or the compact array), no decoding, no
// allocation. The slices point into the payload: they live as long as the caller keeps it.
//
// Compact form: an array of the fields that the type's row in the table of messages has by their place, and the map of all others
// last:
//
//     READ [c, key, options?]      c: a collection name, or a handle from BIND

/// The known fields of one request. Reusable; one per event loop; not Sendable.
public final class RequestFields {
    /// Where the value of a present field lies in the payload; never empty.
    @usableFromInline
    struct Slice {
        @usableFromInline var offset: UInt32
        @usableFromInline var count: UInt32

        @inlinable
        init(offset: UInt32, count: UInt32) {
            self.offset = offset
            self.count = count
        }
    }

    /// The payload's first byte, while a field is present.
    @usableFromInline var base = UnsafeRawPointer(bitPattern: 1)!
    /// Bit n: the field with raw value n is present.
    @usableFromInline var present: UInt64 = 0
    @usableFromInline let slices: UnsafeMutablePointer<Slice>
    /// The request has a field that its type does not always accept, one that is not indexed, or one
    /// under two names.
    @usableFromInline var isIrregular: Bool = false
    /// For `DocumentKey.key`.
    package let keyScratch: UnsafeMutableRawPointer = .allocate(byteCount: DocumentKey.scratchByteCount, alignment: 8)
    /// The value of `collation`, unless it is absent or nil. It is not a `RequestField`, but no
    /// request may ignore it.
    package internal(set) var rawCollation: UnsafeRawBufferPointer?
    let messages = MessageTable()
    /// Spreads the keys of large maps, so that no client can choose keys that collide.
    let seed = UInt64.random(in: .min ... .max)

    package init() {
        precondition(RequestField.allCases.count <= 64)
        slices = .allocate(capacity: 64)
        slices.initialize(repeating: Slice(offset: 0, count: 0), count: 64)
    }

    deinit {
        slices.deallocate()
        keyScratch.deallocate()
    }

    /// Collects the fields of `payload`, a validated MessagePack value (empty counts as an empty map). Throws BAD_PAYLOAD when it
    /// is neither a map nor, with `acceptsCompact`, an array in the compact form of `type`.
    package func parse(_ payload: UnsafeRawBufferPointer, type: MessageType, acceptsCompact: Bool) throws(WireError) {
        present = 0
        isIrregular = false
        rawCollation = nil
        guard let start = payload.baseAddress, !payload.isEmpty else { return }
        base = start
        var reader = MessagePackReader(payload)
        do throws(MessagePackError) {
            switch reader.nextKind {
            case .map: try readMap(&reader, fixed: 0)
            case .array where acceptsCompact: try readArray(&reader, type)
            default: throw MessagePackError(.wrongType, at: 0)
            }
        } catch {
            throw error.reason == .wrongType
                ? WireError(.badPayload, "The payload of \(type.name) must be an object") : error.wireError
        }
        takeDataForUpdates(type)
        if mayHaveUnaccepted(in: type) { isIrregular = true }
    }

    @inline(__always)
    func mayHaveUnaccepted(in type: MessageType) -> Bool { present & ~messages.unconditional(in: type).bits != 0 }

    /// False: `check` would find nothing for the type that the request was parsed as.
    @inlinable @inline(__always)
    public var needsCheck: Bool { isIrregular }

    /// Existing clients call the updates of an UPDATE `data`.
    @inline(__always)
    func takeDataForUpdates(_ type: MessageType) {
        guard case .update = type, !has(.updates), has(.data) else { return }
        slices[Int(RequestField.updates.rawValue)] = slices[Int(RequestField.data.rawValue)]
        present |= RequestFields.bit(.updates)
    }

    /// Reads named fields. A field in `fixed` keeps its value, unless that is nil.
    private func readMap(_ reader: inout MessagePackReader, fixed: UInt64) throws(MessagePackError) {
        var settled = fixed
        for _ in 0..<(try reader.readMapHeader()) {
            let name = try reader.readStringBytes()
            let start = reader.position
            try reader.skipValue()
            guard let (field, isSynonym) = RequestField.lookup(name) else {
                isIrregular = true
                if name.elementsEqual("collation".utf8), reader.bytes[start] != 0xC0 {
                    rawCollation = UnsafeRawBufferPointer(rebasing: reader.bytes[start..<reader.position])
                }
                continue
            }
            // A position in the compact form wins over the documented name, and that over a synonym,
            // but nil never wins. `check` refuses a loser with another value.
            if raw(field) != nil {
                isIrregular = true
                if settled & RequestFields.bit(field) != 0 || reader.bytes[start] == 0xC0 { continue }
            }
            if !isSynonym { settled |= RequestFields.bit(field) }
            set(field, from: start, to: reader.position)
        }
    }

    private func readArray(_ reader: inout MessagePackReader, _ type: MessageType) throws(MessagePackError) {
        let count = try reader.readArrayHeader()
        let form = messages.compactForm(of: type)
        guard count >= 1, !form.isEmpty else { throw MessagePackError(.wrongType, at: 0) }
        for index in 0..<count {
            let start = reader.position
            if let field = form[index] {
                try reader.skipValue()
                set(field, from: start, to: reader.position)
            } else {
                guard index == count - 1 else { throw MessagePackError(.wrongType, at: start) }
                if !reader.readNilIfPresent() { try readMap(&reader, fixed: present) }
            }
        }
    }

    @inlinable @inline(__always)
    static func bit(_ field: RequestField) -> UInt64 { 1 &<< UInt64(field.rawValue) }

    @inline(__always)
    func set(_ field: RequestField, from start: Int, to end: Int) {
        present |= RequestFields.bit(field)
        slices[Int(field.rawValue)] = Slice(
            offset: UInt32(truncatingIfNeeded: start), count: UInt32(truncatingIfNeeded: end - start))
    }

    // MARK: Values

    /// Whether the request has the field at all, nil included.
    @inlinable @inline(__always)
    public func has(_ field: RequestField) -> Bool { present & RequestFields.bit(field) != 0 }

    /// The MessagePack bytes of the field's value; nil when the field is absent or holds nil.
    @inlinable @inline(__always)
    public func raw(_ field: RequestField) -> UnsafeRawBufferPointer? {
        guard has(field) else { return nil }
        let slice = slices[Int(field.rawValue)]
        let value = UnsafeRawBufferPointer(start: base + Int(slice.offset), count: Int(slice.count))
        return value[0] == 0xC0 ? nil : value
    }

    /// The UTF-8 bytes of a string field if they are at most 31, so that their number stands in the tag; nil: `string` may still
    /// find one.
    @inlinable @inline(__always)
    public func shortString(_ field: RequestField) -> UnsafeRawBufferPointer? {
        guard let value = raw(field), value[0] & 0xE0 == 0xA0 else { return nil }
        return UnsafeRawBufferPointer(start: value.baseAddress! + 1, count: value.count &- 1)
    }

    /// The UTF-8 bytes of a string field.
    package func string(_ field: RequestField) throws(WireError) -> UnsafeRawBufferPointer? {
        guard let value = raw(field) else { return nil }
        var reader = MessagePackReader(value)
        do throws(MessagePackError) { return try reader.readStringBytes() } catch { throw RequestFields.wrong(field, "a string") }
    }

    package func int(_ field: RequestField) throws(WireError) -> Int64? {
        guard let value = raw(field) else { return nil }
        var reader = MessagePackReader(value)
        do throws(MessagePackError) {
            return try reader.readInt64()
        } catch {
            throw RequestFields.wrong(field, "an integer of at most 64 bits")
        }
    }

    package func double(_ field: RequestField) throws(WireError) -> Double? {
        guard let value = raw(field) else { return nil }
        var reader = MessagePackReader(value)
        do throws(MessagePackError) { return try reader.readDouble() } catch { throw RequestFields.wrong(field, "a number") }
    }

    package func bool(_ field: RequestField) throws(WireError) -> Bool? {
        guard let value = raw(field) else { return nil }
        var reader = MessagePackReader(value)
        do throws(MessagePackError) { return try reader.readBool() } catch { throw RequestFields.wrong(field, "true or false") }
    }

    /// The MessagePack bytes of a field that must be a map.
    package func map(_ field: RequestField) throws(WireError) -> UnsafeRawBufferPointer? {
        guard let value = raw(field) else { return nil }
        guard value[0] & 0xF0 == 0x80 || MessagePackReader(value).nextKind == .map else {
            throw RequestFields.wrong(field, "an object")
        }
        return value
    }

    /// The MessagePack bytes of a field that must be an array.
    package func array(_ field: RequestField) throws(WireError) -> UnsafeRawBufferPointer? {
        guard let value = raw(field) else { return nil }
        guard MessagePackReader(value).nextKind == .array else { throw RequestFields.wrong(field, "an array") }
        return value
    }

    /// The number that stands for a collection in the compact form (from BIND); nil when the collection is given by name or not
    /// at all.
    package var collectionHandle: UInt64? {
        guard let value = raw(.collection) else { return nil }
        if value[0] < 0x80 { return UInt64(value[0]) }
        var reader = MessagePackReader(value)
        guard reader.nextKind == .int else { return nil }
        do throws(MessagePackError) { return try reader.readUInt64() } catch { return nil }
    }

    /// BAD_REQUEST: the field is missing.
    package static func missing(_ field: RequestField) -> WireError {
        WireError(.badRequest, "Missing '\(field.name)' field", details: [.init("field", .string("\(field.name)"))])
    }

    /// BAD_REQUEST: the field holds something else than `expected`.
    package static func wrong(_ field: RequestField, _ expected: StaticString) -> WireError {
        WireError(.badRequest, "'\(field.name)' must be \(expected)", details: [.init("field", .string("\(field.name)"))])
    }
}
