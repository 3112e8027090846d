/// The parameters after the `?` of a request. The error for a repeated parameter or a value of the wrong type names the
/// parameter.

import NexaWire

package struct QueryParameters {
    private var values: [String: String] = [:]
    private(set) var keepsTypes = false

    /// Requests with more parameters are refused.
    package static let countMax = 64

    package init(_ query: String?) throws(Problem) {
        guard let query, !query.isEmpty else { return }
        let parts = query.split(separator: "&")
        guard parts.count <= Self.countMax else {
            throw Problem(.badRequest, "A request has at most \(Self.countMax) parameters")
        }
        for part in parts {
            let pair = part.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard let name = PercentCoding.decode(pair[0].utf8, plusIsSpace: true),
                let value = pair.count == 1 ? "" : PercentCoding.decode(pair[1].utf8, plusIsSpace: true)
            else { throw Problem(.badRequest, "The query string is not percent-encoded UTF-8") }
            guard values.updateValue(value, forKey: name) == nil else { throw Self.bad(name, "is given twice") }
        }
        keepsTypes = try flag("keep_types") ?? false
    }

    var isEmpty: Bool { values.isEmpty }

    /// By name, so that the same request always gets the same error.
    var sorted: [(key: String, value: String)] { values.sorted { $0.key < $1.key } }

    package func text(_ name: String) -> String? { values[name] }

    package func flag(_ name: String) throws(Problem) -> Bool? {
        switch values[name] {
        case nil: nil
        case "true", "1", "": true
        case "false", "0": false
        default: throw Self.bad(name, "must be true or false")
        }
    }

    /// A whole number from 0 on.
    package func count(_ name: String) throws(Problem) -> Int? {
        guard let text = values[name] else { return nil }
        guard let number = Int(text), number >= 0, text.utf8.first != UInt8(ascii: "+") else {
            throw Self.bad(name, "must be a non-negative integer")
        }
        return number
    }

    /// The first of several names with the same meaning that the request has.
    func first(_ names: String...) -> (name: String, text: String)? {
        for name in names {
            if let text = values[name] { return (name, text) }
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

    /// The id that `text` spells in the type of the parameter `id_type`.
    func key(_ text: String) throws(Problem) -> DocumentKey {
        guard let name: String = values["id_type"] else { return DocumentKey(bytes: text.utf8) }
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
