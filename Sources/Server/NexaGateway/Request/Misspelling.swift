/// Tells a misspelled field from an unrelated one, by the optimal string alignment distance
/// (Damerau-Levenshtein without repeated edits of a substring). Case, `_` and `-` are ignored.

package enum Misspelling {
    /// The name in `known` that `name` most likely stands for, or nil if none is near.
    ///
    /// Short names have many unrelated neighbors, so the tolerance grows with the length: no edit up
    /// to 3 letters, one edit up to 7, otherwise two. A substitution makes another word more often
    /// than the other edits (`port` for `sort`, `project_id` for `projection`), so it counts double
    /// except in names of 5 to 7 letters.
    package static func intended(by name: String, among known: [String]) -> String? {
        let typed: [UInt8] = letters(name)
        var best: (name: String, distance: Int)?
        for candidate in known {
            let meant: [UInt8] = letters(candidate)
            let limit: Int = meant.count <= 3 ? 0 : meant.count <= 7 ? 1 : 2
            guard abs(meant.count - typed.count) <= limit else { continue }
            let distance: Int = distance(typed, meant, substitutionCost: (5...7).contains(meant.count) ? 1 : 2)
            if distance <= limit, distance < best?.distance ?? .max { best = (candidate, distance) }
        }
        return best?.name
    }

    /// Only the start of a long name is read: it is near no field either way.
    private static func letters(_ name: String) -> [UInt8] {
        name.utf8.prefix(64).filter { $0 != UInt8(ascii: "_") && $0 != UInt8(ascii: "-") }
            .map { (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains($0) ? $0 | 0x20 : $0 }
    }

    private static func distance(_ a: [UInt8], _ b: [UInt8], substitutionCost: Int) -> Int {
        var rows: [[Int]] = [Array(0...b.count)]
        for i in a.indices {
            var row: [Int] = [i + 1]
            for j in b.indices {
                var cost: Int = min(rows[i][j + 1] + 1, row[j] + 1, rows[i][j] + (a[i] == b[j] ? 0 : substitutionCost))
                if i > 0, j > 0, a[i] == b[j - 1], a[i - 1] == b[j] { cost = min(cost, rows[i - 1][j - 1] + 1) }
                row.append(cost)
            }
            rows.append(row)
        }
        return rows[a.count][b.count]
    }
}
