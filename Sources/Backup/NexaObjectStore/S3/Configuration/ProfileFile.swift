/// The INI dialect of `~/.aws/config` and `~/.aws/credentials`.
///
/// Settings that are indented below one without a value are nested: `s3 =` followed by
/// `  endpoint_url = URL` is `s3.endpoint_url`. Errors give a line's number and never its text.
struct ProfileFile {
    /// By section name, with single spaces between its words.
    private(set) var sections: [String: [String: String]] = [:]

    init(_ bytes: [UInt8], path: String) throws(ObjectStores.Misconfiguration) {
        var section: String?
        var parent: (name: String, indentation: Int)?
        let lines: [Substring] = Text.decode(bytes).split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
        for (index, raw) in lines.enumerated() {
            let line: String = Self.withoutComment(raw)
            if line.isEmpty { continue }
            if line.hasPrefix("["), let end = line.firstIndex(of: "]") {
                let words: [Substring] = line[..<end].dropFirst().split { $0.isWhitespace || $0 == "\"" }
                let name: String = words.joined(separator: " ")
                sections[name] = sections[name] ?? [:]
                (section, parent) = (name, nil)
                continue
            }
            guard let section, let separator = line.first(where: { $0 == "=" || $0 == ":" }),
                let (name, value) = Text.pair(line, separator: separator)
            else { throw .init("line \(index + 1) of \(path) is neither [SECTION] nor NAME = VALUE within a section") }
            let indentation: Int = raw.prefix(while: \.isWhitespace).count
            if let parent, indentation > parent.indentation {
                if !value.isEmpty { sections[section]?[parent.name + "." + name.lowercased()] = value }
            } else if value.isEmpty {
                parent = (name.lowercased(), indentation)
            } else {
                parent = nil
                sections[section]?[name.lowercased()] = value
            }
        }
    }

    /// A comment starts with `#` or `;` at the start of a line or after white space.
    private static func withoutComment(_ line: Substring) -> String {
        let start: Substring.Index? = line.indices.first { index in
            "#;".contains(line[index]) && (index == line.startIndex || line[line.index(before: index)].isWhitespace)
        }
        return Text.trimmed(line[..<(start ?? line.endIndex)])
    }
}
