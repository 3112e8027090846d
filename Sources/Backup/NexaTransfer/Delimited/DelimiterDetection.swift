/// Determines the delimiter of a file from its first rows.
package enum DelimiterDetection {
    package enum Decision: Equatable {
        case sure(UInt8)
        /// One column according to the first row, although all other rows contain `other`.
        case column(other: UInt8)
        /// Several delimiters that fit the rows equally well.
        case unclear([UInt8])
    }

    /// More than the usual sample can hold.
    private static let rowCountMax = 1 << 16
    private static let candidates = [",", ";", "\t", "|"].map { (character: Unicode.Scalar) in UInt8(ascii: character) }

    /// `usual`: the delimiter of the format, which is preferred. `columnCount`: set if there is no header row and the user has
    /// named the columns.
    package static func decide(
        _ text: UnsafeRawBufferPointer, isWhole: Bool, lineEnd: UInt8, usual: UInt8, columnCount: Int? = nil
    ) -> Decision {
        let rows = counts(text, isWhole: isWhole, lineEnd: lineEnd)
        let order = [usual] + candidates.filter { $0 != usual }
        let places = order.map { candidates.firstIndex(of: $0) ?? 0 }
        guard let header = rows.first else { return .sure(usual) }
        if let columnCount {
            let fits = places.map { place in columnCount == 1 ? 0 : rows.count { $0[place] == columnCount - 1 } }
            return .sure(order[fits.firstIndex(of: fits.max() ?? 0) ?? 0])
        }
        let data = rows.dropFirst()
        if data.isEmpty { return .sure(order[places.firstIndex { header[$0] > 0 } ?? 0]) }
        // Counts the rows with as many fields as the header. For the usual delimiter any number is enough, for others more than
        // half of the rows.
        let scores = order.indices.map { index in
            let place = places[index]
            let fitting = data.count { $0[place] == header[place] }
            return index > 0 && fitting * 2 <= data.count ? 0 : header[place] * fitting
        }
        let best = scores.max() ?? 0
        let winners = order.indices.filter { scores[$0] == best }
        if best > 0 { return winners.count == 1 ? .sure(order[winners[0]]) : .unclear(winners.map { order[$0] }) }
        if header[places[0]] > 0 { return .sure(usual) }
        return besideHeader(header, Array(data), order, places)
    }

    /// Decides if the first row differs from the others: it may be a title above the table, the name of the only column, or a
    /// header without its last delimiters.
    private static func besideHeader(_ header: [Int], _ data: [[Int]], _ order: [UInt8], _ places: [Int]) -> Decision {
        for (delimiter, place) in zip(order, places).dropFirst() {
            guard let count = data.last?[place], count > 0, data.allSatisfy({ $0[place] == count || $0[place] == 0 }),
                data.count(where: { $0[place] == count }) * 2 > data.count
            else { continue }
            if header[place] > 0 || count > 1 && data.count > 1 { return .sure(delimiter) }
            let isInEach = data.count > 1 && data.allSatisfy { $0[place] == count }
            return isInEach ? .column(other: delimiter) : .sure(order[0])
        }
        return .sure(order[0])
    }

    /// The number of each candidate in each row, outside quotes; rows without text are left out.
    private static func counts(_ text: UnsafeRawBufferPointer, isWhole: Bool, lineEnd: UInt8) -> [[Int]] {
        let none = [Int](repeating: 0, count: candidates.count)
        var rows: [[Int]] = []
        var row = none
        var isFieldStart = true
        var isQuoted = false
        var hasText = false
        func finish() {
            if hasText { rows.append(row) }
            (row, isFieldStart, hasText) = (none, true, false)
        }
        for byte in text {
            if rows.count == rowCountMax { return rows }
            if isQuoted {
                // For a doubled quote, the second one opens the quotes again.
                if byte == UInt8(ascii: "\"") { (isQuoted, isFieldStart) = (false, true) }
            } else if byte == lineEnd || byte == 0x0A {
                finish()
            } else if let place = candidates.firstIndex(of: byte) {
                row[place] += 1
                isFieldStart = true
            } else if byte == UInt8(ascii: "\"") && isFieldStart {
                (isQuoted, hasText) = (true, true)
            } else if byte != 0x20 && byte != 0x0D {
                (isFieldStart, hasText) = (false, true)
            }
        }
        if isWhole { finish() }
        return rows
    }
}
