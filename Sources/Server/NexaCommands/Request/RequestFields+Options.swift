/// Typed access to the options that many requests share. A malformed field is a BAD_REQUEST.

import Glibc
import NexaDocumentModel
import NexaQuery
import NexaSettings
import NexaStorage
import NexaSystem
import NexaWire

typealias Bytes = UnsafeRawBufferPointer

extension RequestFields {
    /// Reads fields in a command: an error in a field becomes BAD_REQUEST for the client.
    @inline(__always)
    static func reading<R>(_ body: () throws(WireError) -> R) throws(DocumentError) -> R {
        do throws(WireError) { return try body() } catch { throw DocumentError(error) }
    }

    /// A non-negative whole number; nil when absent.
    func count(_ field: RequestField) throws(DocumentError) -> Int? {
        guard let value = try Self.reading({ () throws(WireError) in try int(field) }) else { return nil }
        guard value >= 0 else {
            throw DocumentError(
                .badRequest, "'\(field.name)' must not be negative", details: [.init("field", .string("\(field.name)"))])
        }
        return Int(value)
    }

    func flag(_ field: RequestField) throws(DocumentError) -> Bool? {
        guard has(field) else { return nil }
        return try Self.reading { () throws(WireError) in try bool(field) }
    }

    func anyOrder(_ payload: Bytes, of type: MessageType) throws(DocumentError) -> Bool {
        try otherFlag("any_order", in: payload, of: type) ?? false
    }

    /// A Boolean field that is not indexed.
    @inline(__always)
    func otherFlag(_ name: StaticString, in payload: Bytes, of type: MessageType) throws(DocumentError) -> Bool? {
        guard let value = other(name, in: payload, of: type) else { return nil }
        var reader = MessagePackReader(value)
        guard let isSet = try? reader.readBool() else {
            throw DocumentError(.badRequest, "'\(name)' must be true or false", details: [.init("field", .string("\(name)"))])
        }
        return isSet
    }

    /// The field by which a write by filter asks for an order of its matches.
    var orderingField: RequestField? {
        [.sort, .startAfter, .many].first { field in raw(field).map { $0[0] != 0xC2 } ?? false }
    }

    @inline(__always)
    func text(_ field: RequestField) throws(DocumentError) -> Bytes? {
        if let text = shortString(field) { return text }
        return try Self.reading { () throws(WireError) in try string(field) }
    }

    func mapBytes(_ field: RequestField) throws(DocumentError) -> Bytes? {
        try Self.reading { () throws(WireError) in try map(field) }
    }

    /// The durability of a write: the request's, or the node's.
    func durability(default value: Durability) throws(DocumentError) -> Durability {
        guard has(.durability), let text = try text(.durability) else { return value }
        if text.isEqual(to: "disk") { return .disk }
        if text.isEqual(to: "os") { return .os }
        throw DocumentError(.badRequest, "'durability' must be \"disk\" or \"os\"", details: [.init("field", "durability")])
    }

    /// The durability of a change of the catalog. A request can only raise it, because `os` is often
    /// a client's default that is meant for documents.
    func catalogDurability(_ policy: RequestPolicy) throws(DocumentError) -> Durability {
        try durability(default: policy.durability) == .disk ? .disk : policy.durability
    }

    /// Longer time limits are cut to this, about eleven days.
    static let timeMillisecondsMax = 1_000_000_000

    /// When the request times out, in `MonotonicClock`; nil: never. Time runs from `start`, its
    /// first wait; 0: from now.
    func deadline(limit: TimeLimit, from start: UInt64) throws(DocumentError) -> UInt64? {
        let own = try count(.timeoutMilliseconds)
        let milliseconds: Int
        switch (own, limit.isOff) {
        case (nil, true), (0?, true): return nil
        case (nil, false), (0?, false): milliseconds = limit.milliseconds
        case (let own?, true): milliseconds = own
        case (let own?, false): milliseconds = min(own, limit.milliseconds)
        }
        return (start > 0 ? start : MonotonicClock.nanoseconds()) &+ UInt64(min(milliseconds, Self.timeMillisecondsMax))
            &* 1_000_000
    }

    /// The form of documents in the response, by the dialect and the fields of the request.
    @inline(__always)
    func shape(_ session: Session) throws(DocumentError) -> DocumentShape {
        var shape = session.dialect.shape
        if has(.rev), try flag(.rev) == true { shape.insert(.addsRevision) }
        if has(.includeVector), let includesVector = try flag(.includeVector) {
            shape = includesVector ? shape.subtracting(.dropsVector) : shape.union(.dropsVector)
        }
        return shape
    }

    /// `return: "id"`: the response of a write is the id alone.
    @inline(__always)
    func returnsID() throws(DocumentError) -> Bool {
        guard has(.returning), let text = try text(.returning) else { return false }
        if text.isEqual(to: "id") { return true }
        // Released shells pass on `count` from `updateOne`.
        if text.isEqual(to: "document") || text.isEqual(to: "after") || text.isEqual(to: "count") { return false }
        throw DocumentError(.badRequest, "'return' must be \"id\" or \"document\"", details: [.init("field", "return")])
    }

    func token() throws(DocumentError) -> LogPosition? {
        guard let after = raw(.after) else { return nil }
        var reader = MessagePackReader(after)
        guard (try? reader.readArrayHeader()) == 2, let epoch = try? reader.readUInt64(), let lsn = try? reader.readUInt64()
        else {
            throw DocumentError(.badRequest, "'after' must be [epoch, lsn]", details: [.init("field", "after")])
        }
        return LogPosition(epoch: epoch, lsn: lsn)
    }

    /// Documents of one chunk of a stream, unless the request says otherwise.
    static let batchSizeDefault = 1_000

    static let batchSizeMax = 100_000

    /// Whether to stream the response: the request's `stream`, or else the session's feature.
    func streamMode(_ session: Session, isPage: Bool = false) throws(DocumentError) -> StreamMode {
        switch try flag(.stream) {
        case true?: .always
        case false?: .never
        case nil: session.features.contains(.stream) && !isPage ? .whenLarge : .never
        }
    }

    /// Rows of one chunk of a stream.
    func batchSize() throws(DocumentError) -> Int {
        max(1, min(try count(.batchSize) ?? Self.batchSizeDefault, Self.batchSizeMax))
    }

    /// `page`: true asks for the first one, a token for the one behind it.
    func page() throws(DocumentError) -> Page? {
        guard let value = raw(.page) else { return nil }
        var reader = MessagePackReader(value)
        switch reader.nextKind {
        case .bool: return (try? reader.readBool()) == true ? .first : nil
        case .binary:
            if let token = try? reader.readBinBytes() { return .behind(token) }
        default: break
        }
        throw DocumentError(
            .badRequest, "'page' must be true, or the 'next' of a response (a bin)", details: [.init("field", "page")])
    }

    /// When the request times out. Time that it has spent waiting counts.
    func deadline(of call: Call, _ policy: RequestPolicy) throws(DocumentError) -> UInt64? {
        try deadline(limit: policy.requestLimit, from: call.wait.since)
    }
}

extension UnsafeRawBufferPointer {
    /// Whether these are the bytes of `text`.
    @inline(__always)
    func isEqual(to text: StaticString) -> Bool {
        // With a constant count the comparison is two or three loads.
        count == text.utf8CodeUnitCount && memcmp(baseAddress!, text.utf8Start, text.utf8CodeUnitCount) == 0
    }
}
