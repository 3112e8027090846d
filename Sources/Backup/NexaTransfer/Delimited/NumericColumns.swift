import NexaWire

/// The columns that are imported as strings only because no type was given, and whose first rows
/// hold numbers. Decided from the sample of the file, so it costs nothing per record.
struct NumericColumns: Sendable {
    private static let shownCountMax = 50

    var columns: [(name: String, type: ColumnType)] = []
    /// Whether a column has quoted cells, which `--infer-types` leaves as strings.
    private var hasQuotes = false

    init() {}

    init(_ plan: InputPlan, columns names: [String], rows: [RowSample.Row]) {
        guard plan.kind != .xlsx else { return }
        var cells = [[RowSample.Field]](repeating: [], count: names.count)
        for row in rows {
            for (place, field) in zip(names.indices, row.fields) where !field.text.isEmpty { cells[place].append(field) }
        }
        for (name, cells) in zip(names, cells) where !name.isEmpty && plan.types[name] == nil {
            let isQuoted = cells.allSatisfy(\.isQuoted)
            guard plan.defaultType == .string || isQuoted, let type = Self.type(of: cells.map(\.text), isQuoted) else { continue }
            columns.append((name, type))
            hasQuotes = hasQuotes || isQuoted
        }
    }

    /// Nil unless most cells are numbers; the others may be marks such as NA. A leading zero or
    /// plus sign shows a column of codes.
    private static func type(of cells: [String], _ isQuoted: Bool) -> ColumnType? {
        var (integerCount, otherCount) = (0, 0)
        for cell in cells where cell.utf8.first.map({ $0 <= UInt8(ascii: "9") }) ?? false {
            let text = cell.trimmed
            if let number = Int64(text) {
                guard String(number) == text else { return nil }
                integerCount += 1
            } else if text.utf8.contains(where: ".,eE".utf8.contains), !LocalNumber.isAddress(text.utf8),
                LocalNumber(text, mark: nil) != .none
            {
                otherCount += 1
            }
        }
        let count = integerCount + otherCount
        return count * 2 <= cells.count ? nil : count < cells.count && !isQuoted ? .auto : otherCount > 0 ? .double : .int
    }

    var warning: String? {
        guard !columns.isEmpty else { return nil }
        let shown = columns.prefix(Self.shownCountMax).map { (printable($0.name, characterCountMax: 200), $0.type) }
        return
            "warning: stored \(counted(columns.count, "column")) of numbers as strings; \(hasQuotes ? "" : "--infer-types or ")"
            + "\(typesOption(shown))\(columns.count > shown.count ? ",..." : "") stores numbers"
    }
}
