// What maps have in common that can be written as rows: the same keys, and under each key plain values only, or again such maps
// (section 9.3 of the specification).

struct TOONTable {
    struct Column {
        var name: String
        /// The columns of the maps under this key; empty: plain values.
        var inner: [Column] = []
    }

    private(set) var columns: [Column] = []
    /// The plain values, column by column as they stand in a row.
    private(set) var cells: [[MessagePackValue]] = []

    /// Nil when the maps are not alike.
    init?(_ maps: [MessagePackValue]) {
        guard let first = maps.first?.mapValue, !first.isEmpty else { return nil }
        var values = [[MessagePackValue]](repeating: [], count: first.count)
        var places: [String: Int]?
        for map in maps {
            guard let entries = map.mapValue, entries.count == first.count else { return nil }
            for (index, entry) in entries.enumerated() {
                if entry.key == first[index].key {
                    values[index].append(entry.value)
                    continue
                }
                // The same keys in another order. No key stands twice in a map, so none is missing when all are found.
                let known =
                    places
                    ?? Dictionary(
                        first.enumerated().map { ($1.key.stringValue ?? "", $0) }, uniquingKeysWith: { first, _ in first })
                places = known
                guard let place = entry.key.stringValue.flatMap({ known[$0] }) else { return nil }
                values[place].append(entry.value)
            }
        }
        for (entry, column) in zip(first, values) {
            guard let name = entry.key.stringValue else { return nil }
            if column.allSatisfy(\.isPlain) {
                columns.append(Column(name: name))
                cells.append(column)
            } else if let table = TOONTable(column) {
                columns.append(Column(name: name, inner: table.columns))
                cells += table.cells
            } else {
                return nil
            }
        }
    }
}

extension MessagePackValue {
    /// Neither a list nor a map.
    var isPlain: Bool {
        switch self {
        case .array, .map: false
        default: true
        }
    }
}
