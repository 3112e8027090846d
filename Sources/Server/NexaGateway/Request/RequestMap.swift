/// The map in the body of a request, as MessagePack. Its fields are copied by name into the request to the node, without being
/// decoded. The positions of the fields are computed once, so that finding one does not read the values of the others.

import CSupport
import NexaWire

struct RequestMap {
    /// Limit of fields; no request has that many.
    private static let fieldCountMax = 64

    let bytes: [UInt8]
    private var fields: [(name: String, value: Range<Int>)]

    var byteCount: Int { bytes.count }

    /// Tells a retry from another request where the node compares only names, as for a change of the catalog.
    var digest: UInt64 { bytes.withUnsafeBytes { nexa_xxh3($0.baseAddress, $0.count, 0) } }

    /// A map without fields.
    init() { (bytes, fields) = ([], []) }

    /// `bytes` has to be exactly one value.
    init(_ bytes: [UInt8]) throws(Problem) {
        var fields: [(name: String, value: Range<Int>)] = []
        let count = bytes.withUnsafeBytes { bytes -> Int? in
            var reader = MessagePackReader(bytes)
            guard let count = try? reader.readMapHeader() else { return nil }
            for _ in 0..<min(count, Self.fieldCountMax) {
                guard let name = try? reader.readStringBytes() else { return nil }
                let nameEnd = reader.position
                guard (try? reader.skipValue()) != nil else { return nil }
                // A longer name is unknown either way.
                fields.append((String(decoding: name.prefix(256), as: UTF8.self), nameEnd..<reader.position))
            }
            return count
        }
        guard let count else { throw Problem(.badPayload, "The body must be a JSON object") }
        guard count <= Self.fieldCountMax else {
            throw Problem(.badPayload, "The body has \(count) fields; no request has more than \(Self.fieldCountMax)")
        }
        self.bytes = bytes
        self.fields = fields
    }

    /// The map with the names that `rename` returns, without the fields for which it returns nil, and
    /// without nulls. Refuses different values for one name.
    func renamed(mayOmitEmptyFilter: Bool, _ rename: (String, ArraySlice<UInt8>) throws(Problem) -> String?) throws(Problem)
        -> RequestMap
    {
        var result: RequestMap = self
        result.fields = []
        for (given, value) in fields {
            guard let name = try rename(given, bytes[value]), bytes[value.lowerBound] != 0xC0 else { continue }
            guard let other = result.fields.first(where: { $0.name == name })?.value else {
                result.fields.append((name, value))
                continue
            }
            if bytes[other] == bytes[value] { continue }
            guard name == "filter", mayOmitEmptyFilter, bytes[other] == [0x80] || bytes[value] == [0x80] else {
                throw Self.conflict(given, name)
            }
            if bytes[other] == [0x80] { result.fields = result.fields.filter { $0.name != name } + [(name: name, value: value)] }
        }
        return result
    }

    static func conflict(_ given: String, _ name: String) -> Problem {
        let advice: String = name == "filter" ? "join the filters with $and" : "send one of them"
        return Problem(
            .badRequest, "The request has two different values for '\(name)': \(advice)",
            details: [.init("field", .string(given))])
    }

    /// The value of a field, unless it is null.
    func value(_ name: String) -> [UInt8]? {
        guard let value = fields.first(where: { $0.name == name })?.value, bytes[value.lowerBound] != 0xC0 else { return nil }
        return Array(bytes[value])
    }

    /// A whole number from 0 on.
    func count(_ name: String) throws(Problem) -> Int? {
        try read(name, "a non-negative integer") { (try? $0.readInt64()).flatMap { $0 >= 0 ? Int($0) : nil } }
    }

    func text(_ name: String) throws(Problem) -> String? { try read(name, "a string") { try? $0.readString() } }

    func flag(_ name: String) throws(Problem) -> Bool? { try read(name, "true or false") { try? $0.readBool() } }

    private func read<Value>(
        _ name: String, _ expected: String, _ body: (inout MessagePackReader) -> Value?
    ) throws(Problem) -> Value? {
        guard let bytes = value(name) else { return nil }
        let result: Value? = bytes.withUnsafeBytes { bytes in
            var reader = MessagePackReader(bytes)
            return body(&reader)
        }
        guard let result else {
            throw Problem(.badRequest, "'\(name)' must be \(expected)", details: [.init("field", .string(name))])
        }
        return result
    }

    /// The value that the body and the URL give an option; they must not differ.
    static func agreed<Value: Equatable>(_ name: String, _ inBody: Value?, _ inURL: Value?) throws(Problem) -> Value? {
        if let inBody, let inURL, inBody != inURL { throw conflict(name, name) }
        return inBody ?? inURL
    }

    fileprivate func eachField(_ body: (String, UnsafeRawBufferPointer) -> Void) {
        bytes.withUnsafeBytes { bytes in
            for (name, value) in fields { body(name, UnsafeRawBufferPointer(rebasing: bytes[value])) }
        }
    }
}

extension NodeRequest {
    /// Copies every field of `map`, so that the node either applies or refuses it. `names` has those
    /// that the node calls otherwise, and nil for those that the caller has applied.
    mutating func add(_ map: RequestMap, renaming names: [String: String?] = [:]) {
        map.eachField { name, value in
            if let field = names[name, default: name] { add(named: field, raw: value) }
        }
    }

    /// Adds the parameters that are `flags`, unless `map` has them too.
    mutating func add(flags: [StaticString], _ parameters: QueryParameters, beside map: RequestMap) throws(Problem) {
        for flag in flags {
            let name: String = "\(flag)"
            guard let isSet = try parameters.flag(name) else { continue }
            guard let inBody = try map.flag(name) else {
                add(flag, isSet)
                continue
            }
            if inBody != isSet { throw RequestMap.conflict(name, name) }
        }
    }
}

extension UnsafeRawBufferPointer {
    func equals(_ text: StaticString) -> Bool {
        count == text.utf8CodeUnitCount && indices.allSatisfy { self[$0] == text.utf8Start[$0] }
    }
}
