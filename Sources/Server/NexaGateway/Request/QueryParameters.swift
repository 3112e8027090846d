/// The parameters after the `?` of a request. The error for a repeated parameter or a value of the wrong type names the
/// parameter.

import NexaWire

package struct QueryParameters {
    /// By name, so that the same request always gets the same error. Few, so a search is faster than hashing.
    private(set) var sorted: [(key: String, value: String)] = []

    /// Requests with more parameters are refused.
    package static let countMax = 64

    package init(_ query: String?) throws(Problem) { try self.init(bytes: query.map { ArraySlice($0.utf8) }) }

    init(bytes query: ArraySlice<UInt8>?) throws(Problem) {
        guard let query, !query.isEmpty else { return }
        let separator = UInt8(ascii: "&")
        // So many parameters need twice as many bytes.
        guard query.count <= 2 * Self.countMax || query.split(separator: separator).count <= Self.countMax else {
            throw Problem(.badRequest, "A request has at most \(Self.countMax) parameters")
        }
        sorted.reserveCapacity(4)
        try query.withUnsafeBufferPointer { bytes throws(Problem) in
            var rest = bytes[...]
            while !rest.isEmpty {
                let part = rest.prefix { $0 != separator }
                if !part.isEmpty { try add(UnsafeBufferPointer(rebasing: part)) }
                rest = rest.dropFirst(part.count + 1)
            }
        }
        if try flag("keep_types") == false { throw Self.bad("keep_types", "cannot be false: types are always kept") }
    }

    private mutating func add(_ part: UnsafeBufferPointer<UInt8>) throws(Problem) {
        let end: Int = part.firstIndex(of: UInt8(ascii: "=")) ?? part.count
        guard let name = PercentCoding.decode(UnsafeBufferPointer(rebasing: part[..<end]), plusIsSpace: true),
            let value = PercentCoding.decode(UnsafeBufferPointer(rebasing: part.dropFirst(end + 1)), plusIsSpace: true)
        else { throw Problem(.badRequest, "The query string is not percent-encoded UTF-8") }
        guard text(name) == nil else { throw Self.bad(name, "is given twice") }
        sorted.insert((name, value), at: sorted.firstIndex { $0.key > name } ?? sorted.count)
    }

    var isEmpty: Bool { sorted.isEmpty }

    @inline(__always)
    package func text(_ name: String) -> String? { isEmpty ? nil : find(name) }

    private func find(_ name: String) -> String? {
        sorted.first { $0.key.utf8.count == name.utf8.count && $0.key == name }?.value
    }

    package func flag(_ name: String) throws(Problem) -> Bool? {
        switch text(name) {
        case nil: nil
        case "true", "1", "": true
        case "false", "0": false
        default: throw Self.bad(name, "must be true or false")
        }
    }

    /// A whole number from 0 on.
    package func count(_ name: String) throws(Problem) -> Int? {
        guard let text = text(name) else { return nil }
        guard let number = Int(text), number >= 0, text.utf8.first != UInt8(ascii: "+") else {
            throw Self.bad(name, "must be a non-negative integer")
        }
        return number
    }

    /// The first of several names with the same meaning that the request has.
    func first(_ names: String...) -> (name: String, text: String)? {
        for name in names {
            if let text = text(name) { return (name, text) }
        }
        return nil
    }

    /// The document with the key `id` in `collection`, both given as parameters.
    func document() throws(Problem) -> Route {
        guard let collection = text("collection"), !collection.isEmpty else {
            throw Self.bad("collection", "is missing or empty")
        }
        guard let id = text("id"), !id.isEmpty else { throw Self.bad("id", "is missing or empty") }
        return .document(Target(collection: collection), id: id)
    }

    /// The id that `text` spells in the type of the parameter `id_type`; nil without that parameter.
    func typedKey(_ text: String) throws(Problem) -> DocumentKey? {
        guard let name: String = self.text("id_type") else { return nil }
        guard let type = IDType(rawValue: name) else {
            throw Self.bad("id_type", "must be one of \(IDType.allCases.map(\.rawValue).joined(separator: ", "))")
        }
        guard let key: DocumentKey = type.key(text) else { throw Self.bad("id_type", "is \(name), which the id is not") }
        return key
    }

    static func bad(_ name: String, _ what: String) -> Problem {
        Problem(.badRequest, "The parameter '\(name)' \(what)", details: [.init("parameter", .string(name))])
    }
}
