import NIOHTTP1
import NexaSettings

/// The file of `otlp-headers-file`: one `NAME: VALUE` per line, blank lines and `#` comments.
package enum OTLPHeaders {
    /// The exporter sets these, or they would change how the receiver reads the request.
    private static let reservedNames: Set<String> = [
        "connection", "content-encoding", "content-length", "content-type", "host", "transfer-encoding",
    ]

    static func read(_ path: String?) throws(ConfigurationError) -> HTTPHeaders {
        guard let path else { return [:] }
        return try parse(try TextFile.read(path, byteCountMax: 64 << 10), path: path)
    }

    /// An error never quotes a line, which may hold a secret.
    package static func parse(_ text: String, path: String) throws(ConfigurationError) -> HTTPHeaders {
        var headers: HTTPHeaders = [:]
        for (index, rawLine) in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated() {
            let line: Substring = trim(rawLine)
            if line.isEmpty || line.first == "#" { continue }
            let name: Substring = line.prefix { $0.isASCII && ($0.isLetter || $0.isNumber || "-_.".contains($0)) }
            let value: Substring = trim(line[name.endIndex...].dropFirst())
            guard !name.isEmpty, line[name.endIndex...].first == ":", !value.isEmpty,
                value.utf8.allSatisfy({ (0x20...0x7E).contains($0) })
            else { throw ConfigurationError("\(path):\(index + 1): a line of otlp-headers-file must be NAME: VALUE, in ASCII") }
            guard !reservedNames.contains(name.lowercased()) else {
                throw ConfigurationError("\(path):\(index + 1): otlp-headers-file cannot set \(name)")
            }
            headers.add(name: String(name), value: String(value))
        }
        return headers
    }

    private static func trim(_ text: Substring) -> Substring {
        var text: Substring = text.drop(while: \.isWhitespace)
        while text.last?.isWhitespace == true { text.removeLast() }
        return text
    }
}
