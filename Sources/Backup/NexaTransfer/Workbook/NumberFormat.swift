import NexaWire

/// What the format of a cell makes of its number. A workbook has no other way to mark dates and times, which count days.
enum NumberFormat {
    case number, date, timeOfDay, duration

    private static let millisecondsPerDay: Int64 = 86_400_000
    /// The days from the epochs of the two date systems, 1899-12-30 and 1904-01-01, to 1970-01-01.
    private static let unixDay1900: Int64 = 25_569
    private static let unixDay1904: Int64 = 24_107

    /// A built-in format (ECMA-376, part 1, 18.8.30), including those for East Asia and Thailand.
    init(id: Int) {
        switch id {
        case 18...21, 32, 33, 45, 47, 75, 76, 78, 80: self = .timeOfDay
        case 46, 79: self = .duration
        case 14...17, 22, 27...31, 34...36, 50...58, 71...74, 77, 81: self = .date
        default: self = .number
        }
    }

    /// A format such as `yyyy\-mm\-dd`, `[h]:mm` or `0.0 "days"`. Its first section decides.
    init(code: String) {
        var letters: Set<Character> = []
        var isElapsed = false
        var rest = code.lowercased()[...]
        while let character = rest.popFirst(), character != ";" {
            switch character {
            case "\\", "_", "*": rest = rest.dropFirst()
            case "\"": rest = rest.drop { $0 != "\"" }.dropFirst()
            case "[":
                let content = rest.prefix { $0 != "]" }
                if !content.isEmpty && content.allSatisfy({ "hms".contains($0) }) { isElapsed = true }
                rest = rest.dropFirst(content.count + 1)
            default: letters.insert(character)
            }
        }
        let hasTime = !letters.isDisjoint(with: "hs")
        // Beside hours or seconds, "m" is minutes.
        let hasDate = !letters.isDisjoint(with: "yd") || letters.contains("m") && !hasTime
        self = isElapsed ? .duration : hasDate ? .date : hasTime ? .timeOfDay : .number
    }

    /// The field for the value of a numeric cell, as `SheetReader` describes it; nil if the value is not a number.
    func field(_ value: String, isDate1904: Bool) -> String? {
        if self == .number, let whole = Int64(value) { return String(whole) }
        guard let number = Double(value), number.isFinite else { return nil }
        if self == .number { return abs(number) < 0x1p53 && number == number.rounded() ? String(Int64(number)) : "\(number)" }
        guard abs(number) < 1e7 else { return SheetEncoder.invalidDate }
        var milliseconds = Int64((number * Double(Self.millisecondsPerDay)).rounded())
        let isWithinDay = (0..<Self.millisecondsPerDay).contains(milliseconds)
        if self == .duration || isWithinDay && (self == .timeOfDay || !isDate1904) { return "\"\(Self.clock(milliseconds))\"" }
        if !isDate1904 && milliseconds > 0 {
            // The 1900 system counts a 29 February 1900 as day 60, so the days before it have another epoch.
            let day = milliseconds / Self.millisecondsPerDay
            if day == 60 { return SheetEncoder.invalidDate }
            if day < 60 { milliseconds += Self.millisecondsPerDay }
        }
        milliseconds -= (isDate1904 ? Self.unixDay1904 : Self.unixDay1900) * Self.millisecondsPerDay
        let fraction = (milliseconds % 1000 + 1000) % 1000
        let time = Timestamp(seconds: (milliseconds - fraction) / 1000, nanoseconds: UInt32(fraction) * 1_000_000)
        return time.hasPlainYear ? time.text : SheetEncoder.invalidDate
    }

    /// "08:30:00", or "36:00:00.250".
    private static func clock(_ milliseconds: Int64) -> String {
        func padded(_ number: Int64, _ width: Int) -> String {
            String(repeating: "0", count: max(0, width - String(number).count)) + String(number)
        }
        let (seconds, fraction) = abs(milliseconds).quotientAndRemainder(dividingBy: 1000)
        let time = [seconds / 3600, seconds / 60 % 60, seconds % 60].map { padded($0, 2) }.joined(separator: ":")
        return (milliseconds < 0 ? "-" : "") + time + (fraction == 0 ? "" : "." + padded(fraction, 3))
    }
}
