/// The media types of the files that the gateway imports and exports.

import NexaTransfer

extension MediaType {
    private static let files: [(format: TransferFormat, type: String)] = [
        (.jsonl, lines), (.json, json), (.csv, "text/csv"), (.tsv, "text/tab-separated-values"),
    ]

    /// Nil for a format that the gateway does not serve.
    static func of(_ format: TransferFormat) -> String? {
        files.first { $0.format == format }.map { $0.type + (format.isDelimited ? "; charset=utf-8" : "") }
    }

    /// The format of an uploaded file.
    static func format(_ essence: String) -> ImportFormat? {
        files.first { $0.type == (isLines(essence) ? lines : essence) }.flatMap { ImportFormat(rawValue: $0.format.rawValue) }
    }

    static var fileTypes: String { files.map(\.type).joined(separator: ", ") }

    /// Unicode and tables of single bytes. A client must not make the node load any converter of the
    /// C library that it likes.
    private static let charsetPrefixes: [String] = ["utf", "us-ascii", "iso-8859-", "windows-125"]

    /// The `charset` in the `Content-Type` of an uploaded file; nil if it has none. Refuses a table
    /// without a header (RFC 4180), whose first row would be lost.
    static func fileEncoding(_ field: String) throws(Problem) -> TextEncoding? {
        let text: String = field.lowercased().filter { $0 != " " && $0 != "\t" && $0 != "\"" }
        let parameters: [String] = text.split(separator: ";").map { String($0) }
        guard !parameters.contains("header=absent") else {
            throw Problem(.unsupportedMediaType, "A table must begin with a header row: without one, use nexadb import --fields")
        }
        guard let charset = parameters.first(where: { $0.hasPrefix("charset=") }) else { return nil }
        let name = String(charset.dropFirst("charset=".count))
        guard charsetPrefixes.contains(where: { name.hasPrefix($0) }), let encoding = TextEncoding(name: name) else {
            throw Problem(
                .unsupportedMediaType,
                "The charset must be utf-8, utf-16, utf-32, us-ascii, iso-8859-N or windows-125N: "
                    + "for others, use nexadb import --encoding")
        }
        return encoding
    }
}
