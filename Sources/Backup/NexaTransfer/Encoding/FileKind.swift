import Glibc

/// Recognises files that do not contain text, with advice for the user.
package enum FileKind {
    private static let known: [(start: [UInt8], what: String, advice: String)] = [
        ([0x50, 0x4B, 0x03, 0x04], "a ZIP archive or an Excel, LibreOffice or Numbers workbook", archive),
        ([0xD0, 0xCF, 0x11, 0xE0], "an old Excel workbook, or one with a password", "save it as .xlsx without a password"),
        ([0x6D, 0xE2, 0x99, 0x81], "an archive of mongodump", "dump without --archive, and import each .bson file"),
        ([0x1F, 0x8B], "compressed with gzip", unpack("zcat")),
        ([0x42, 0x5A, 0x68], "compressed with bzip2", unpack("bzcat")),
        ([0xFD, 0x37, 0x7A, 0x58, 0x5A], "compressed with xz", unpack("xzcat")),
        ([0x28, 0xB5, 0x2F, 0xFD], "compressed with zstd", unpack("zstdcat")),
        (Array("7z\u{BC}".unicodeScalars.map { UInt8($0.value) }), "a 7-Zip archive", "unpack it first"),
        (Array("%PDF".utf8), "a PDF", "export the table from the program that it was made with, as CSV"),
        (Array("SQLite format 3".utf8), "an SQLite database", "export a table of it, as CSV"),
        (Array("PAR1".utf8), "a Parquet file", parquet),
        (Array("{\\rtf".utf8), "a formatted document", "save it as plain text"),
        (Array("<!DOCTYPE".utf8), "a web page", "it may be the message of a failed download"),
        (Array("<html".utf8), "a web page", "it may be the message of a failed download"),
        (Array("<?xml".utf8), "XML", "write it as JSON lines or CSV"),
        ([0x89, 0x50, 0x4E, 0x47], "a picture", "name another file"), ([0xFF, 0xD8, 0xFF], "a picture", "name another file"),
    ]
    private static let parquet =
        "the Python client converts it on the way: python -m nexadb.parquet FILE | nexadb import COLLECTION - --format msgpack"
    private static let archive = "--format xlsx reads an .xlsx workbook; save others as .xlsx or CSV, or unpack the archive"

    private static func unpack(_ program: String) -> String {
        "unpack it on the way: \(program) FILE | nexadb import COLLECTION - --format FORMAT"
    }

    /// What a file with this beginning is, and what to do; nil if it may be text or MessagePack.
    package static func objection(_ beginning: UnsafeRawBufferPointer) -> String? {
        guard let kind = known.first(where: { beginning.starts(with: $0.start) }) else { return nil }
        return "it is \(kind.what): \(kind.advice)"
    }

    /// Why no format can read the file at `path`; nil if one may. A pipe is not opened.
    package static func objection(path: String) -> String? {
        var status: stat = stat()
        guard path != "-", stat(path, &status) == 0 else { return nil }
        if status.st_mode & S_IFMT == S_IFDIR { return "it is a directory: name a file in it" }
        guard status.st_mode & S_IFMT == S_IFREG, let beginning = try? InputFile(path: path).peek(16) else { return nil }
        // Import decompresses gzip and zstd.
        if beginning.starts(with: [0x1F, 0x8B]) || beginning.starts(with: [0x28, 0xB5, 0x2F, 0xFD]) { return nil }
        return beginning.withUnsafeBytes { objection($0) }
    }

    /// Whether text begins like JSON with maps. "[id]" may be the name of a column.
    static func isJSON(_ text: UnsafeRawBufferPointer) -> Bool {
        let start = text.prefix(200).filter { $0 > 0x20 }.prefix(2)
        return start.elementsEqual("{\"".utf8) || start.elementsEqual("[{".utf8)
    }
}
