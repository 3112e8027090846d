/// Recognises rows of spreadsheets that are not data, such as totals. They are refused like invalid records, so that the user
/// decides.
enum SuspectRow {
    private static let totals: Set<String> = [
        "total", "totals", "grand total", "subtotal", "sum", "summe", "gesamt", "gesamtsumme", "insgesamt", "somme", "suma",
        "totale",
        "totaal", "итого", "всего", "razem", "celkem", "合計",
    ]

    private static let unitLengthMax = 12
    /// Words for missing values, which the first row of data may contain.
    private static let missing: Set<String> = ["-", "--", "?", ".", "na", "n/a", "nan", "null", "none", "nil", "#n/a", "unknown"]

    /// `leftOut`: the lines that --skip-rows names already.
    static func reason(_ what: String, line: UInt64, leftOut: LineNumbers?) -> String {
        let lines = (leftOut.map { $0.isEmpty ? "" : $0.shortText + "," } ?? "") + "\(line)"
        return "it looks like \(what), and not like data: --skip-rows \(lines) leaves it out, --skip-rows none takes it"
    }

    /// Whether a row has a word for a total and otherwise only numbers. Used only for the last row of a file.
    static func isTotals(_ fields: [RowSample.Field]) -> Bool {
        let words = fields.map(\.word).filter { !$0.isEmpty }
        guard let first = words.first, words.count > 1 else { return false }
        let label = first.lowercased().hasSuffix(":") ? String(first.lowercased().dropLast()) : first.lowercased()
        return totals.contains(label) && words.dropFirst().allSatisfy(isNumber)
    }

    /// Whether the row below the header contains units: it has text only in columns that otherwise contain only numbers.
    static func isUnits(_ row: RowSample.Row, above data: [RowSample.Row]) -> Bool {
        let data = data.filter { !$0.isBlank }
        let words = row.fields.filter { !$0.isEmpty }.map { $0.word.lowercased() }
        // A single word in a column of numbers may be a value, such as "free".
        let hasSign = words.contains { $0.contains { $0.isCurrencySymbol || "%°()[]".contains($0) } }
        let mayBe = (hasSign || row.fields.count > 1) && words.allSatisfy { $0.count <= unitLengthMax }
        let isGap = words.allSatisfy(missing.contains)
        let isUnused = words.count < row.fields.count && words.allSatisfy { $0 == "-" }
        guard data.count > 1, mayBe, !isGap || isUnused else { return false }
        return row.fields.indices.allSatisfy { column in
            if row.fields[column].isEmpty { return true }
            let below = data.compactMap { $0.fields.indices.contains(column) ? $0.fields[column] : nil }.filter { !$0.isEmpty }
            return !isNumber(row.fields[column].word) && !below.isEmpty && below.allSatisfy { isNumber($0.word) }
        }
    }

    /// Whether the text is a number in the form of any country, possibly with a currency or percent sign.
    private static func isNumber(_ word: String) -> Bool {
        word.contains(where: \.isNumber)
            && word.allSatisfy { $0.isNumber || $0.isCurrencySymbol || ".,' \u{A0}\u{202F}+-%eE".contains($0) }
    }
}
