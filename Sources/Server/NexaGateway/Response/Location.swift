/// Paths of documents, collections and pages in a form that no client changes before sending. Pure functions.

import NexaWire

package enum Location {
    /// Keys that cannot be the last part of `/collections/{c}/{id}`: clients remove `.` and `..` from paths, and `indexes` is a
    /// route of its own.
    private static let unfitKeys: [String] = [".", "..", "indexes"]

    /// `database`: the one that the request named in a parameter or a header.
    package static func document(_ key: DocumentKey, in target: Target, database: String?) -> String {
        let (path, type): (String, IDType) = (path(key.description, in: target, database: database), IDType(of: key))
        return type == .string ? path : "\(path)\(path.contains("?") ? "&" : "?")id_type=\(type.rawValue)"
    }

    private static func path(_ id: String, in target: Target, database: String?) -> String {
        let name = PercentCoding.encode(id)
        if unfitKeys.contains(id) {
            let database = (target.database ?? database).map { "&database=\(PercentCoding.encode($0))" } ?? ""
            return "/document?collection=\(PercentCoding.encode(target.collection))&id=\(name)\(database)"
        }
        if target.database != nil { return "\(collection(target, database: nil))/documents/\(name)" }
        return "/collections/\(PercentCoding.encode(target.collection))/\(name)\(parameter(database))"
    }

    package static func collection(_ target: Target, database: String?) -> String {
        let name = PercentCoding.encode(target.collection)
        guard let own = target.database else { return "/collections/\(name)\(parameter(database))" }
        return "/databases/\(PercentCoding.encode(own))/collections/\(name)"
    }

    /// The address of the page after `cursor`: that of the request with another cursor. `database`: the one that a header
    /// named.
    package static func page(_ path: String, query: String?, cursor: PageCursor, database: String?) -> String {
        var parts = (query ?? "").split(separator: "&").filter { part in
            PercentCoding.decode(part.prefix { $0 != "=" }, plusIsSpace: true) != "cursor"
        }.map { escaped(String($0)) }
        if let database { parts.append("database=\(PercentCoding.encode(database))") }
        return escaped(path) + "?" + (parts + ["cursor=\(cursor.text)"]).joined(separator: "&")
    }

    /// Encodes only the characters that are not allowed in a URL, such as quotes, brackets and non-ASCII letters, which some
    /// clients send unencoded. Existing escapes are kept.
    private static func escaped(_ text: String) -> String { PercentCoding.encode(text, keeping: "!$&'()*+,;=:@/?%") }

    private static func parameter(_ database: String?) -> String {
        database.map { "?database=\(PercentCoding.encode($0))" } ?? ""
    }
}
