/// The file formats of `nexadb import`: those of `TransferFormat`, and files of other programs.
package enum ImportFormat: String, CaseIterable, Sendable {
    case jsonl, json, csv, tsv, msgpack, npy, fvecs
    /// The documents of a collection, as `mongodump` writes them.
    case bson
    /// A sheet of an Excel workbook.
    case xlsx
    /// RFC 7946: each feature is a document.
    case geojson

    /// The format for the extension of a file's name, which that of a compressed file may follow; nil for other extensions.
    package init?(fileName: String) {
        let name = Self.uncompressedName(fileName)
        let suffix = name.split(separator: ".", omittingEmptySubsequences: false).last?.lowercased() ?? ""
        self.init(rawValue: TransferFormat(fileName: name)?.rawValue ?? suffix)
    }

    /// The name without the extension of gzip or zstd.
    package static func uncompressedName(_ fileName: String) -> String {
        let suffix = [".gz", ".gzip", ".zst", ".zstd"].first { fileName.lowercased().hasSuffix($0) }
        return String(fileName.dropLast(suffix?.count ?? 0))
    }

    /// The format whose options apply, and as which the records are treated: a sheet is read as rows of CSV, and BSON, like
    /// MessagePack, is a sequence of binary documents.
    package var base: TransferFormat {
        switch self {
        case .jsonl: .jsonl
        case .json, .geojson: .json
        case .csv, .xlsx: .csv
        case .tsv: .tsv
        case .msgpack, .bson: .msgpack
        case .npy: .npy
        case .fvecs: .fvecs
        }
    }
}
