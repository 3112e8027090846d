import NexaWire

/// Holds the rows of a table outside of memory until all its columns are known.
package protocol RowSpool: AnyObject {
    func append(_ rows: [MessagePackValue]) throws
    /// The rows of each `append` in their order; nil after the last.
    func next() throws -> [MessagePackValue]?
}

/// The rows of a result do not fit one table.
package struct TooManyColumns: Error, CustomStringConvertible {
    package let description: String =
        "the documents have more than \(ResultWriter.columnCountMax) different fields: use a projection, or mode jsonl"
}
