/// The request headers that the gateway reads. The parser skips all others.

package enum RequestHeader: UInt8, CaseIterable, Sendable {
    case host, apiKey, authorization
    case accept, contentEncoding, contentLength, contentType, expect, transferEncoding
    case fetchSite, origin, requestedWith
    case idempotencyKey, ifMatch, ifNoneMatch, lastEventID, prefer, requestID, traceParent
    case nexaAfter, nexaDatabase, nexaDurability, nexaMaxStaleness, nexaReadConcern, nexaTimeout, nexaWait
    case nexaWriteConcern, nexaWriteTimeout

    package var rawName: StaticString {
        switch self {
        case .host: "Host"
        case .apiKey: "X-API-Key"
        case .authorization: "Authorization"
        case .accept: "Accept"
        case .contentEncoding: "Content-Encoding"
        case .contentLength: "Content-Length"
        case .contentType: "Content-Type"
        case .expect: "Expect"
        case .transferEncoding: "Transfer-Encoding"
        case .fetchSite: "Sec-Fetch-Site"
        case .origin: "Origin"
        case .requestedWith: "X-Requested-With"
        case .idempotencyKey: "Idempotency-Key"
        case .ifMatch: "If-Match"
        case .ifNoneMatch: "If-None-Match"
        case .lastEventID: "Last-Event-ID"
        case .prefer: "Prefer"
        case .requestID: "X-Request-Id"
        case .traceParent: "traceparent"
        case .nexaAfter: "X-Nexa-After"
        case .nexaDatabase: "X-Nexa-Database"
        case .nexaDurability: "X-Nexa-Durability"
        case .nexaMaxStaleness: "X-Nexa-Max-Staleness-Ms"
        case .nexaReadConcern: "X-Nexa-Read-Concern"
        case .nexaTimeout: "X-Nexa-Timeout-Ms"
        case .nexaWait: "X-Nexa-Wait-Ms"
        case .nexaWriteConcern: "X-Nexa-W"
        case .nexaWriteTimeout: "X-Nexa-Wtimeout-Ms"
        }
    }

    fileprivate var bit: UInt64 { 1 &<< UInt64(rawValue) }

    /// For each value of `bucket`, the bits of the headers that have it.
    private static let buckets: [UInt64] = allCases.reduce(into: [UInt64](repeating: 0, count: 256)) { buckets, header in
        buckets[bucket(UnsafeRawBufferPointer(start: header.rawName.utf8Start, count: header.rawName.utf8CodeUnitCount))] |=
            header.bit
    }

    /// By the length and the last letter, which rules out most other names.
    private static func bucket(_ name: UnsafeRawBufferPointer) -> Int {
        (name.count &<< 5 | Int(name[name.count &- 1] & 31)) & 255
    }

    /// `name` is a token, in any case.
    init?(name: UnsafeRawBufferPointer) {
        var candidates: UInt64 = Self.buckets[Self.bucket(name)]
        while candidates != 0, let header = Self(rawValue: UInt8(truncatingIfNeeded: candidates.trailingZeroBitCount)) {
            let known: StaticString = header.rawName
            if known.utf8CodeUnitCount == name.count, Self.areEqualIgnoringCase(name, known.utf8Start) {
                self = header
                return
            }
            candidates &= ~header.bit
        }
        return nil
    }

    /// Of the characters of a token, only a letter in the other case also matches a letter or a hyphen.
    private static func areEqualIgnoringCase(_ name: UnsafeRawBufferPointer, _ known: UnsafePointer<UInt8>) -> Bool {
        var difference: UInt8 = 0
        for index in 0..<name.count { difference |= name[index] ^ known[index] }
        return difference & ~0x20 == 0
    }
}

/// The headers of one request. A parser reuses them for the next request of its connection, so a
/// value that the client repeats is neither decoded nor allocated again.
package struct RequestHeaders: Sendable {
    private static var accessBits: UInt64 { RequestHeader.host.bit | RequestHeader.apiKey.bit | RequestHeader.authorization.bit }

    private var values = [String](repeating: "", count: RequestHeader.allCases.count)
    private var present: UInt64 = 0
    private var previous: UInt64 = 0
    /// Two requests of a connection with the same version have the same host and credentials.
    package private(set) var accessVersion: Int = 0

    package func contains(_ header: RequestHeader) -> Bool { present & header.bit != 0 }

    /// The values of a repeated header are joined with commas.
    package subscript(header: RequestHeader) -> String? { contains(header) ? values[Int(header.rawValue)] : nil }

    mutating func beginRequest() { previous = exchange(&present, with: 0) }

    /// Frees the values that only the previous request had.
    mutating func endRequest() {
        if (previous ^ present) & Self.accessBits != 0 { accessVersion += 1 }
        var stale: UInt64 = previous & ~present
        while stale != 0 {
            values[stale.trailingZeroBitCount] = ""
            stale &= stale - 1
        }
    }

    mutating func add(_ header: RequestHeader, _ value: UnsafeRawBufferPointer) {
        guard let first: String = self[header] else { return set(header, value) }
        store(header, first + ", " + String(decoding: value, as: UTF8.self))
    }

    mutating func set(_ header: RequestHeader, _ value: UnsafeRawBufferPointer) {
        present |= header.bit
        var old: String = values[Int(header.rawValue)]
        if old.withUTF8({ Self.areEqual(UnsafeRawBufferPointer($0), value) }) { return }
        store(header, String(decoding: value, as: UTF8.self))
    }

    private mutating func store(_ header: RequestHeader, _ value: String) {
        values[Int(header.rawValue)] = value
        if header.bit & Self.accessBits != 0 { accessVersion += 1 }
    }

    /// In constant time: behind a proxy, the previous request may have had another user's password.
    private static func areEqual(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Bool {
        guard left.count == right.count else { return false }
        var difference: UInt8 = 0
        for index in 0..<left.count { difference |= left[index] ^ right[index] }
        return difference == 0
    }
}
