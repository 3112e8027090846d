import NexaWire

/// Summer and winter time by a rule that holds for every year, as POSIX writes it: `CET-1CEST,M3.5.0,M10.5.0/3`.
struct ZoneRule: Sendable {
    /// A yearly change of the clocks, in the local time before it.
    private struct Change {
        enum Day {
            /// The `week`th `weekday` (0: Sunday) of a month; 5: the last one.
            case weekday(month: Int, week: Int, weekday: Int)
            /// 1 to 365; February 29 is never counted.
            case common(Int)
            /// 0 to 365; February 29 is counted.
            case ofYear(Int)
        }

        var day: Day
        var seconds: Int64

        func time(in year: Int) -> Int64 {
            let start = Timestamp.days(year: year, month: 1, day: 1)
            let days: Int64
            switch day {
            case .ofYear(let number): days = start + Int64(number)
            case .common(let number):
                let isLeap = Timestamp.days(year: year, month: 3, day: 1) - start == 60
                days = start + Int64(number) - (isLeap && number >= 60 ? 0 : 1)
            case .weekday(let month, let week, let weekday):
                let first = Timestamp.days(year: year, month: month, day: 1)
                let next = Timestamp.days(year: month == 12 ? year + 1 : year, month: month % 12 + 1, day: 1)
                // 1970-01-01 was a Thursday.
                let ahead = (Int64(weekday) - 4 - first) % 7
                let found = first + (ahead < 0 ? ahead + 7 : ahead) + Int64(week - 1) * 7
                days = found < next ? found : found - 7
            }
            return days * 86_400 + seconds
        }
    }

    private var standard: Int64 = 0
    private var summer: (offset: Int64, from: Change, to: Change)?

    /// Nil if the text is not a rule.
    init?(_ text: Substring) {
        var reader = RuleReader(rest: text)
        guard reader.skipName(), let standard = reader.readTime() else { return nil }
        self.standard = -standard
        if reader.rest.isEmpty { return }
        guard reader.skipName() else { return nil }
        var offset = self.standard + 3600
        if reader.rest.first != "," {
            guard let given = reader.readTime() else { return nil }
            offset = -given
        }
        guard let from = Self.readChange(&reader), let to = Self.readChange(&reader), reader.rest.isEmpty else { return nil }
        summer = (offset, from, to)
    }

    func offset(at seconds: Int64) -> Int64 {
        guard let summer else { return standard }
        let year = Timestamp.civil((seconds + standard).floorDivided(by: 86_400)).0
        let from = summer.from.time(in: year) - standard
        let to = summer.to.time(in: year) - summer.offset
        // In the southern hemisphere, summer time includes the turn of the year.
        let isSummer = from < to ? seconds >= from && seconds < to : seconds >= from || seconds < to
        return isSummer ? summer.offset : standard
    }

    /// `,M3.5.0/2`, `,J60` or `,59`. The clocks change at 2:00 if no time is given.
    private static func readChange(_ reader: inout RuleReader) -> Change? {
        guard reader.skip(",") else { return nil }
        let day: Change.Day
        if reader.skip("M") {
            guard let month = reader.readNumber(), reader.skip("."), let week = reader.readNumber(), reader.skip("."),
                let weekday = reader.readNumber(), (1...12).contains(month), (1...5).contains(week), weekday < 7
            else { return nil }
            day = .weekday(month: month, week: week, weekday: weekday)
        } else if reader.skip("J") {
            guard let number = reader.readNumber(), (1...365).contains(number) else { return nil }
            day = .common(number)
        } else {
            guard let number = reader.readNumber(), number < 366 else { return nil }
            day = .ofYear(number)
        }
        guard reader.skip("/") else { return Change(day: day, seconds: 7200) }
        return reader.readTime().map { Change(day: day, seconds: $0) }
    }
}

private struct RuleReader {
    var rest: Substring

    mutating func skip(_ character: Character) -> Bool {
        guard rest.first == character else { return false }
        rest.removeFirst()
        return true
    }

    /// `CET` or `<+03>`.
    mutating func skipName() -> Bool {
        let start = rest
        if skip("<") {
            rest = rest.drop { $0 != ">" }
            return skip(">")
        }
        rest = rest.drop(while: \.isLetter)
        return rest.count < start.count
    }

    mutating func readNumber() -> Int? {
        let digits = rest.prefix { $0.isASCII && $0.isNumber }
        rest = rest.dropFirst(digits.count)
        return digits.count > 3 ? nil : Int(digits)
    }

    /// `[+-]hours[:minutes[:seconds]]`, in seconds.
    mutating func readTime() -> Int64? {
        let isNegative = skip("-")
        if !isNegative { _ = skip("+") }
        guard let hours = readNumber() else { return nil }
        var seconds = hours * 3600
        for unit in [60, 1] where skip(":") {
            guard let number = readNumber() else { return nil }
            seconds += number * unit
        }
        return Int64(isNegative ? -seconds : seconds)
    }
}
