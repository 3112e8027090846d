import NexaWire

/// Values as the cells of a table. The columns are the fields, in the order of their first occurrence. A value that is not a
/// document is in a column of its own.
struct Table {
    private(set) var columns: [String] = []
    /// The index of each field's column.
    private var places: [String: Int] = [:]

    private static let valueColumn = "value"

    /// The columns for all fields of `values`.
    init(_ values: [MessagePackValue] = []) { addColumns(for: values) }

    mutating func addColumns(for values: [MessagePackValue]) {
        for value in values {
            for name in Self.fields(of: value).map(\.name) where places[name] == nil {
                places[name] = columns.count
                columns.append(name)
            }
        }
    }

    /// The cells of a value in the first `columnCount` columns; nil where the field is missing. Fields without a column are
    /// left out.
    func row(_ value: MessagePackValue, columnCount: Int? = nil) -> [MessagePackValue?] {
        var cells = [MessagePackValue?](repeating: nil, count: columnCount ?? columns.count)
        for field in Self.fields(of: value) {
            guard let place = places[field.name], place < cells.count, case .none = cells[place] else { continue }
            cells[place] = field.value
        }
        return cells
    }

    static func fields(of value: MessagePackValue) -> [(name: String, value: MessagePackValue)] {
        guard let entries = value.mapValue else { return [(valueColumn, value)] }
        return entries.map { ($0.key.stringValue ?? JSONText.write($0.key), $0.value) }
    }

    /// Strings without quotes, timestamps and typed values without the map around them, all other values as JSON.
    static func text(_ value: MessagePackValue) -> String {
        if case .string(let text) = value { return text }
        if case .ext(let type, let body) = value, let typed = body.withUnsafeBytes({ TypedValue(type: type, body: $0) }) {
            return typed.text
        }
        let text = JSONText.write(value, style: .exact(.named))
        if case .ext(-1, _) = value, let date = text.split(separator: "\"").dropFirst(3).first { return String(date) }
        return text
    }
}
