import NexaWire

/// Writes documents as a file to download, with the writer of `nexadb export`. A table has a byte
/// order mark, without which Excel does not read UTF-8, and shows its types (`ExportedCell`).
package struct FileEncoder {
    private var writer: DocumentWriter

    /// Appends what precedes the first document. `columns` are those of a table.
    package init(_ format: TransferFormat, columns: [String], into output: OutputBytes) {
        var plan = ExportPlan(collection: "", format: format, path: "-")
        plan.hasByteOrderMark = true
        writer = DocumentWriter(plan, foundFields: columns, showsTypes: true)
        writer.begin(output)
    }

    package mutating func write(_ document: UnsafeRawBufferPointer, into output: OutputBytes) throws(MessagePackError) {
        try writer.write(document, into: output)
    }

    package func end(_ output: OutputBytes) { writer.end(output) }

    /// What an import may not read back exactly, with the fields concerned.
    package var notes: [String] {
        ExportedCell.Loss.allCases.compactMap { (loss: ExportedCell.Loss) -> String? in
            guard let places: Set<Int> = writer.losses[loss] else { return nil }
            return loss.rawValue + ": " + places.sorted().map { writer.columns[$0].name }.joined(separator: ", ")
        }
    }
}
