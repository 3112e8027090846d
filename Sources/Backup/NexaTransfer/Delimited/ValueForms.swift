/// The form of numbers and dates in a delimited file, which differs between countries.
package struct ValueForms: Equatable, Sendable {
    /// Nil: unknown; then values with two meanings are refused.
    package var decimalMark: DecimalMark?
    package var dateOrder: DateOrder?

    package init(decimalMark: DecimalMark? = nil, dateOrder: DateOrder? = nil) {
        self.decimalMark = decimalMark
        self.dateOrder = dateOrder
    }

    /// Completes the unknown forms from values with only one meaning, such as 1,5 or 31/12/2026, if all of these agree.
    func completed(by rows: [RowSample.Row], _ types: [ColumnType]) -> ValueForms {
        var marks: Set<DecimalMark> = []
        var orders: Set<DateOrder> = []
        for row in rows {
            for (field, type) in zip(row.fields, types) {
                switch type {
                case .int, .double, .decimal: marks.formUnion(Self.marks(field.text))
                case .auto where !field.isQuoted && !LocalNumber.isAddress(field.text.utf8):
                    marks.formUnion(Self.marks(field.text))
                case .date: orders.formUnion(Self.orders(field.text))
                default: break
                }
            }
        }
        return ValueForms(
            decimalMark: decimalMark ?? (marks.count == 1 ? marks.first : nil),
            dateOrder: dateOrder ?? (orders.count == 1 ? orders.first : nil))
    }

    /// The decimal mark if only one is possible for `text`.
    private static func marks(_ text: String) -> [DecimalMark] {
        guard text.contains(where: { $0 == "," || $0 == "." }) else { return [] }
        let possible = DecimalMark.allCases.filter { LocalNumber(text, mark: $0) != .none }
        return possible.count == 1 ? possible : []
    }

    private static func orders(_ text: String) -> [DateOrder] {
        guard text.contains("/") || text.contains("-") else { return [] }
        let possible = DateOrder.allCases.filter { LocalDate(text, order: $0) != .none }
        return possible.count == 1 ? possible : []
    }
}
