import NexaWire

/// Counts, for each column, the types that inference chose and the cells whose value it changed, so
/// that the import can report them. Its size depends only on the number of columns.
package struct CellCensus: Sendable {
    enum Kind: Int, CaseIterable {
        case number, boolean, string
        /// A number such as 12E3, which may be a code.
        case exponent
        /// A number with digits that a double does not keep.
        case rounded
    }

    struct Example: Sendable {
        var record: UInt64 = .max
        var line: UInt64?
        var text: String = ""
    }

    private struct Tally: Sendable {
        var count: UInt64 = 0
        var first = Example()

        var example: String {
            let place: String = first.line.map { "on line \($0)" } ?? "in record \(first.record)"
            return "first \"\(printable(first.text, characterCountMax: 60))\" \(place)"
        }
    }

    private static let kindCount: Int = Kind.allCases.count

    /// By column, then by kind. Grows to the last column that has a count.
    private var tallies: [Tally] = []

    /// Counts a cell. Returns whether it is the first of its kind in the column.
    mutating func add(_ kind: Kind, column: Int) -> Bool {
        let index: Int = column * Self.kindCount + kind.rawValue
        if index >= tallies.count { grow(to: (column + 1) * Self.kindCount) }
        tallies[index].count += 1
        return tallies[index].count == 1
    }

    mutating func setFirst(_ example: Example, _ kind: Kind, column: Int) {
        tallies[column * Self.kindCount + kind.rawValue].first = example
    }

    mutating func merge(_ other: CellCensus) {
        grow(to: other.tallies.count)
        for (index, tally) in other.tallies.enumerated() where tally.count > 0 {
            tallies[index].count += tally.count
            if tally.first.record < tallies[index].first.record { tallies[index].first = tally.first }
        }
    }

    private mutating func grow(to count: Int) { tallies += repeatElement(Tally(), count: max(0, count - tallies.count)) }

    /// One line for each finding, with the option that avoids it.
    func warnings(columns: [String]) -> [String] {
        columns.prefix(tallies.count / Self.kindCount).enumerated().flatMap { column, name in warnings(column, name) }
    }

    private func warnings(_ column: Int, _ name: String) -> [String] {
        func tally(_ kind: Kind) -> Tally { tallies[column * Self.kindCount + kind.rawValue] }
        func counted(_ kind: Kind, _ noun: String) -> String {
            "\(NexaTransfer.counted(tally(kind).count, noun)) (\(tally(kind).example))"
        }
        let shown: String = printable(name, characterCountMax: 60)
        func option(_ type: ColumnType) -> String { typesOption([(shown, type)]) }
        var findings: [String] = []
        let types: [Kind] = [Kind.number, .boolean, .string].filter { tally($0).count > 0 }
        if types.count > 1 {
            let counts: String = types.map { counted($0, "\($0)") }.joined(separator: ", ")
            let typed: String = option(types[0] == .number ? .double : .bool)
            findings.append(
                "has mixed types: \(counts); \(option(.string)) keeps all as text, \(typed) converts all or rejects the row")
        }
        if tally(.exponent).count > 0 {
            findings.append(
                "has \(counted(.exponent, "value")) read as a number with an exponent; for codes use \(option(.string))")
        }
        if tally(.rounded).count > 0 {
            findings.append("has \(counted(.rounded, "number")) rounded to a double; \(option(.string)) keeps every digit")
        }
        return findings.map { "warning: column '\(shown)' \($0)" }
    }
}
