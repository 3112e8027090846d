/// How the names and cells of a delimited file become the fields of documents.
package struct CellOptions: Sendable {
    /// Whether a dotted column name is one field name instead of a path.
    package var hasLiteralNames: Bool = false
    /// Whether formula escapes are kept as part of the text.
    package var hasRawCells: Bool = false
    /// Whether rows update existing documents. Paths then stay flat, as the operand of `$set`: a
    /// nested map would replace the fields that the file has no column for.
    package var isUpsert: Bool = false
    /// Whether the name of any column is a path. Known once the header is read.
    var hasPaths: Bool = false
    /// The columns whose type `ColumnGuess` chose from the first rows. A later cell may be a code.
    var guessedColumns: Set<String> = []
}
