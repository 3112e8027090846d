// Parts of the messages of import and export.

/// "1 decimal", "2 decimals".
func counted(_ count: some BinaryInteger, _ noun: String) -> String { "\(count) \(noun)\(count == 1 ? "" : "s")" }

/// The option `--types` for these columns, quoted for a POSIX shell if necessary.
func typesOption(_ columns: [(name: String, type: ColumnType)]) -> String {
    let list = columns.map { "\($0.name)=\($0.type.rawValue)" }.joined(separator: ",")
    if list.allSatisfy({ $0.isLetter || $0.isNumber || "_.-=,".contains($0) }) { return "--types \(list)" }
    return "--types '" + list.map { $0 == "'" ? "'\\''" : String($0) }.joined() + "'"
}
