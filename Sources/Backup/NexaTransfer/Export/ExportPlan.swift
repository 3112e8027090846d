import NexaWire

package struct ExportPlan: Sendable {
    package var database = "default"
    package var collection: String
    package var filter: MessagePackValue?
    package var sort: MessagePackValue?
    package var limit: Int64?
    /// Fields or dotted paths, which are the columns of a delimited file. Empty: all top-level
    /// fields.
    package var fields: [String] = []
    package var format: TransferFormat
    package var delimiter: UInt8
    /// Whether a delimited file begins with a byte order mark.
    package var hasByteOrderMark = false
    /// Whether a delimited file has no formula escapes.
    package var hasRawCells: Bool = false
    package var compression: ExportCompression?
    /// A file, or "-" for standard output.
    package var path: String

    package init(collection: String, format: TransferFormat, path: String) {
        self.collection = collection
        self.format = format
        self.path = path
        delimiter = format.delimiter
    }

    /// Whether the export reads whole documents and selects the fields itself. The node's projection
    /// finds neither an array element by its index nor a field with a dot in its name.
    var selectsFields: Bool { fields.contains { $0.utf8.contains(UInt8(ascii: ".")) } }

    /// The payload of the QUERY request. With a filter the order of ids has to be asked for: the documents may come in that of an
    /// index. `scans`: they are found without an index, and so in the order of ids without sorting.
    func query(scans: Bool = false) -> MessagePackValue {
        var entries: [MessagePackValue.Entry] = [
            .init("database", .string(database)), .init("collection", .string(collection)), .init("stream", true),
            .init("include_vector", true),
        ]
        if let filter { entries.append(.init("filters", filter)) }
        if let sort {
            entries.append(.init("sort", sort))
        } else if scans {
            entries.append(.init("hint", "none"))
        } else if filter != nil, !ordersByDistance(filter) {
            entries.append(.init("sort", ["_id": 1]))
        }
        if let limit { entries.append(.init("limit", .int(limit))) }
        if !fields.isEmpty && !selectsFields { entries.append(.init("projection", .array(fields.map { .string($0) }))) }
        return .map(entries)
    }
}
