/// How results are shown.
package enum OutputMode: String, CaseIterable, Sendable {
    /// Tables with borders, cut to the width of the terminal.
    case box
    /// JSON laid out for reading.
    case json
    /// JSON, one value a line.
    case jsonl
    /// RFC 4180, with a line of column names. Text that a spreadsheet would evaluate is escaped.
    case csv
    /// The same without formula escapes.
    case rawCSV = "csv-raw"
    /// One line for each field.
    case line
    /// Markdown tables.
    case markdown

    /// Finds a mode by name; `pretty` is an older name of `json`.
    package init?(_ name: String) { self.init(rawValue: name == "pretty" ? "json" : name) }
}
