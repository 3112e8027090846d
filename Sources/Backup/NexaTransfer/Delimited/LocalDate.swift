/// Whether a date with slashes begins with the day or the month.
package enum DateOrder: String, CaseIterable, Sendable {
    case dayFirst = "dmy"
    case monthFirst = "mdy"
}

/// Dates in the forms of spreadsheets: 31.12.2026, 12/31/2026, 31/12/2026, 2026/12/31. A time may
/// follow: 9:30, 14:30:15, 2:30 PM.
package enum LocalDate: Equatable {
    /// In the form of ISO 8601.
    case day(String)
    /// Both orders are possible: 01/02/2024 is in January or in February.
    case ambiguous
    case none

    /// `order`: that of the file; nil if it is unknown, so that a date with two meanings is ambiguous.
    package init(_ text: String, order: DateOrder?) {
        let words: [Substring] = text.split(maxSplits: 1, whereSeparator: \.isWhitespace)
        self.init(day: String(words.first ?? ""), order: order)
        let rest: String = words.count > 1 ? String(words[1]).trimmed : ""
        guard self != .none, !rest.isEmpty else { return }
        guard let time = Self.time(rest) else {
            self = .none
            return
        }
        if case .day(let day) = self { self = .day(day + " " + time) }
    }

    /// The time with an hour of two digits on the 24-hour clock. `Timestamp` checks what follows the hour.
    private static func time(_ text: String) -> String? {
        let digits: Substring = text.prefix { ("0"..."9").contains($0) }
        var rest: Substring = text.dropFirst(digits.count)
        guard digits.count <= 2, var hour = Int(digits), rest.first == ":" else { return nil }
        let suffix: String = rest.suffix(2).uppercased()
        if suffix == "AM" || suffix == "PM" {
            guard (1...12).contains(hour) else { return nil }
            hour = hour % 12 + (suffix == "PM" ? 12 : 0)
            rest = rest.dropLast(2)
            while rest.last?.isWhitespace == true { rest.removeLast() }
        }
        return two(hour) + rest
    }

    private static func two(_ number: Int) -> String { number < 10 ? "0\(number)" : "\(number)" }

    private init(day word: String, order: DateOrder?) {
        self = .none
        let separators = Set(word.filter { !("0"..."9").contains($0) })
        let parts = word.split(omittingEmptySubsequences: false) { separators.contains($0) }
        let numbers = parts.compactMap { Int($0) }
        guard separators.count == 1, let separator = separators.first, "./-".contains(separator), numbers.count == 3,
            parts.count == 3
        else { return }
        if parts[0].count == 4 {
            if let day = Self.day(numbers[0], numbers[1], numbers[2]) { self = .day(day) }
            return
        }
        guard parts[2].count == 4 else { return }
        let dayFirst = Self.day(numbers[2], numbers[1], numbers[0])
        let monthFirst = Self.day(numbers[2], numbers[0], numbers[1])
        // Dates with points always begin with the day.
        switch separator == "." ? .dayFirst : order {
        case .dayFirst: if let dayFirst { self = .day(dayFirst) }
        case .monthFirst: if let monthFirst { self = .day(monthFirst) }
        case nil:
            if let dayFirst, let monthFirst, dayFirst != monthFirst {
                self = .ambiguous
            } else if let day = dayFirst ?? monthFirst {
                self = .day(day)
            }
        }
    }

    /// Nil if no month has that many days. Days that exist only in some years or months are checked when the node's format is
    /// parsed.
    private static func day(_ year: Int, _ month: Int, _ day: Int) -> String? {
        guard (1...12).contains(month), (1...31).contains(day) else { return nil }
        let digits = String(year)
        return String(repeating: "0", count: 4 - digits.count) + digits + "-" + two(month) + "-" + two(day)
    }
}
