/// The file formats of `nexadb import` and `nexadb export`.
package enum TransferFormat: String, CaseIterable, Sendable {
    /// One JSON value a line.
    case jsonl
    /// One array of values, or a sequence of values.
    case json
    /// RFC 4180, with commas or with tabs.
    case csv, tsv
    /// A sequence of maps.
    case msgpack
    /// Rows of numbers, each of which is the vector of a document: an array of numpy, and the form of public test data. Only for
    /// import.
    case npy, fvecs

    /// The format for the ending of a file's name; nil for other endings.
    package init?(fileName: String) {
        switch fileName.split(separator: ".", omittingEmptySubsequences: false).last?.lowercased() {
        case "jsonl", "ndjson": self = .jsonl
        case "json": self = .json
        case "csv": self = .csv
        case "tsv", "tab": self = .tsv
        case "msgpack", "mpk", "mp": self = .msgpack
        case "npy": self = .npy
        case "fvecs": self = .fvecs
        default: return nil
        }
    }

    package var isDelimited: Bool { self == .csv || self == .tsv }
    /// Whether the file holds nothing but vectors.
    package var isVectors: Bool { self == .npy || self == .fvecs }
    package var isText: Bool { self != .msgpack && !isVectors }

    /// The delimiter, unless the user gives another one.
    package var delimiter: UInt8 { self == .tsv ? UInt8(ascii: "\t") : UInt8(ascii: ",") }
}
