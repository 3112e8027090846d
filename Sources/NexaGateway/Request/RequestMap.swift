/// The map in the body of a request, as MessagePack. Its fields are copied by name into the request to the node, without being
/// decoded. The positions of the fields are computed once, so that finding one does not read the values of the others.

import NexaWire

struct RequestMap {
    /// Limit of fields; no request has that many.
    private static let fieldCountMax = 64

    private let bytes: [UInt8]
    private let fields: [(name: Range<Int>, value: Range<Int>)]

    /// A map without fields.
    init() { (bytes, fields) = ([], []) }

    /// `bytes` has to be exactly one value.
    init(_ bytes: [UInt8]) throws(Problem) {
        var fields: [(name: Range<Int>, value: Range<Int>)] = []
        let count = bytes.withUnsafeBytes { bytes -> Int? in
            var reader = MessagePackReader(bytes)
            guard let count = try? reader.readMapHeader() else { return nil }
            for _ in 0..<min(count, Self.fieldCountMax) {
                guard let name = try? reader.readStringBytes() else { return nil }
                let nameEnd = reader.position
                guard (try? reader.skipValue()) != nil else { return nil }
                fields.append((nameEnd - name.count..<nameEnd, nameEnd..<reader.position))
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

    var isEmpty: Bool { fields.isEmpty }

    var firstName: String? { fields.first.map { String(decoding: bytes[$0.name], as: UTF8.self) } }

    /// Refuses a map that has more than one of `names`, which are synonyms: all but one would be ignored.
    func check(hasOneOf names: StaticString...) throws(Problem) {
        let given = names.filter { value($0) != nil }
        guard given.count > 1 else { return }
        throw Problem(
            .badRequest, "'\(given[0])' and '\(given[1])' are the same field: send one of them",
            details: [.init("field", .string("\(given[1])"))])
    }

    /// Refuses a field with another name: in these requests the effect of a misspelt name could go unnoticed for long.
    func check(onlyHas names: StaticString...) throws(Problem) { try check(onlyHas: names) }

    func check(onlyHas names: [StaticString]) throws(Problem) {
        let other = bytes.withUnsafeBytes { bytes in
            fields.lazy.map { UnsafeRawBufferPointer(rebasing: bytes[$0.name]) }
                .first { field in !names.contains { field.equals($0) } }.map { String(decoding: $0, as: UTF8.self) }
        }
        if let other { throw Self.unknownField(other, among: names) }
    }

    static func unknownField(_ other: String, among names: [StaticString]) -> Problem {
        if let problem = misspelling(other, of: names) { return problem }
        let known = names.map { "'\($0)'" }.joined(separator: ", ")
        return Problem(
            .badRequest, "Unknown field '\(other)'; valid fields are \(known)", details: [.init("field", .string(other))])
    }

    /// Rejects a field that is a near miss of one of `names`, because ignoring it would drop a
    /// condition. Other unknown fields are ignored, as are null values and the names in `ignored`.
    func check(spellingOf names: [StaticString], ignoring ignored: [StaticString] = []) throws(Problem) {
        for field in fields where bytes[field.value.lowerBound] != 0xC0 {
            let isKnown: Bool = bytes[field.name].withUnsafeBytes { name in
                names.contains { name.equals($0) } || ignored.contains { name.equals($0) }
            }
            if !isKnown, let problem = Self.misspelling(String(decoding: bytes[field.name], as: UTF8.self), of: names) {
                throw problem
            }
        }
    }

    private static func misspelling(_ name: String, of names: [StaticString]) -> Problem? {
        Misspelling.intended(by: name, among: names.map { "\($0)" }).map { intended in
            Problem(
                .badRequest, "Unknown field '\(name)'; did you mean '\(intended)'?",
                details: [.init("field", .string(name)), .init("suggestion", .string(intended))])
        }
    }

    /// The value of the first of `names` that exists and is not null.
    func value(_ names: StaticString...) -> [UInt8]? {
        bytes.withUnsafeBytes { bytes in
            for name in names {
                let field = fields.first { UnsafeRawBufferPointer(rebasing: bytes[$0.name]).equals(name) }
                if let value = field?.value, bytes[value.lowerBound] != 0xC0 { return Array(bytes[value]) }
            }
            return nil
        }
    }

    /// A whole number from 0 on.
    func count(_ names: StaticString...) throws(Problem) -> Int? {
        for name in names {
            guard let value = value(name) else { continue }
            let number = value.withUnsafeBytes { bytes -> Int64? in
                var reader = MessagePackReader(bytes)
                return try? reader.readInt64()
            }
            guard let number, number >= 0 else {
                throw Problem(
                    .badRequest, "'\(name)' must be a non-negative integer", details: [.init("field", .string("\(name)"))]
                )
            }
            return Int(number)
        }
        return nil
    }

    func text(_ names: StaticString...) throws(Problem) -> String? {
        for name in names {
            guard let value = value(name) else { continue }
            let text = value.withUnsafeBytes { bytes -> String? in
                var reader = MessagePackReader(bytes)
                return try? reader.readString()
            }
            guard let text else {
                throw Problem(.badRequest, "'\(name)' must be a string", details: [.init("field", .string("\(name)"))])
            }
            return text
        }
        return nil
    }
}

extension NodeRequest {
    /// Copies the value of the first of `names` in `map` to the field `field`, which is its name in the node's request.
    mutating func add(_ field: StaticString, from map: RequestMap, _ names: StaticString...) {
        for name in names {
            guard let value = map.value(name) else { continue }
            value.withUnsafeBytes { add(field, raw: $0) }
            return
        }
    }
}

extension UnsafeRawBufferPointer {
    func equals(_ text: StaticString) -> Bool {
        elementsEqual(UnsafeRawBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount))
    }
}
