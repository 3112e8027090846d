import NexaWire

/// A date that was read from a string, to the millisecond. `strptime` is of no use here: it lacks `%L`, ignores `%G` and `%V`,
/// accepts February 30 and depends on the locale.
struct DateText {
    /// What the clocks show, in seconds since 1970-01-01 00:00.
    private var local: Int64
    private var millisecond: Int
    /// Seconds ahead of UTC, if the string has a zone.
    private var offset: Int64?

    /// Nil if the string has a zone of its own and `zone` is not UTC.
    func instant(in zone: TimeZone) -> Timestamp? {
        guard offset == nil || zone.isUTC else { return nil }
        let seconds: Int64 = offset.map { local - $0 } ?? zone.instant(ofLocal: local, preferring: nil)
        return Timestamp(seconds: seconds, nanoseconds: UInt32(millisecond) * 1_000_000)
    }

    /// The forms besides ISO 8601 that need no format. `%a`, the name of a day, exists only here.
    private static let commonDates: [StaticString] = [
        "%Y-%m-%d", "%Y/%m/%d", "%m/%d/%Y", "%B %d, %Y", "%B %d %Y", "%d %B %Y", "%a, %d %B %Y",
    ]
    private static let commonTimes: [StaticString] = ["", " %H:%M", " %H:%M:%S", " %H:%M:%S %z"]

    init?(guessing text: UnsafeRawBufferPointer) {
        if let (instant, offset) = Timestamp.parse(text) {
            (local, millisecond, self.offset) = (instant.seconds + (offset ?? 0), Int(instant.nanoseconds / 1_000_000), offset)
            return
        }
        for date in Self.commonDates {
            var start = Scanner(rest: text[...], yearWidthMin: 4)
            guard start.read(UnsafeRawBufferPointer(start: date.utf8Start, count: date.utf8CodeUnitCount)) else { continue }
            for time in Self.commonTimes {
                var scanner: Scanner = start
                guard scanner.read(UnsafeRawBufferPointer(start: time.utf8Start, count: time.utf8CodeUnitCount)),
                    let parsed = DateText(scanner)
                else { continue }
                self = parsed
                return
            }
        }
        return nil
    }

    static func isValid(format: UnsafeRawBufferPointer) -> Bool {
        var rest = format[...]
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "%"), !"YmbBdjGVuHMSLzZ%".utf8.contains(rest.popFirst() ?? 0) { return false }
        }
        return true
    }

    /// `format` is valid.
    init?(_ text: UnsafeRawBufferPointer, format: UnsafeRawBufferPointer) {
        var scanner = Scanner(rest: text[...], yearWidthMin: 1)
        guard scanner.read(format) else { return nil }
        self.init(scanner)
    }

    private init?(_ scanner: Scanner) {
        guard scanner.rest.isEmpty, let days = scanner.days else { return nil }
        local = days * 86_400 + Int64(scanner.hour * 3600 + scanner.minute * 60 + scanner.second)
        (millisecond, offset) = (scanner.millisecond, scanner.offset)
    }
}

private struct Scanner {
    var rest: Slice<UnsafeRawBufferPointer>
    let yearWidthMin: Int
    var year: Int?, month: Int?, day: Int?
    var isoYear: Int?, isoWeek: Int?, isoWeekday: Int?
    var hour: Int = 0, minute: Int = 0, second: Int = 0, millisecond: Int = 0
    var offset: Int64?

    /// Since 1970-01-01; nil unless the fields are one complete date that exists.
    var days: Int64? {
        if let isoYear {
            guard year == nil, month == nil, day == nil else { return nil }
            return CalendarTime.day(isoYear: isoYear, week: isoWeek ?? 1, weekday: isoWeekday ?? 1)
        }
        guard let year, let month, let day, isoWeek == nil, isoWeekday == nil else { return nil }
        let days: Int64 = Timestamp.days(year: year, month: month, day: day)
        return Timestamp.civil(days) == (year, month, day) ? days : nil
    }

    mutating func read(_ format: UnsafeRawBufferPointer) -> Bool {
        var format = format[...]
        while let byte = format.popFirst() {
            guard byte == UInt8(ascii: "%") ? field(Unicode.Scalar(format.removeFirst())) : rest.popFirst() == byte else {
                return false
            }
        }
        return true
    }

    private mutating func field(_ letter: Unicode.Scalar) -> Bool {
        let count: Int = rest.count
        let found: Int? =
            switch letter {
            case "Y", "G": number(yearWidthMin...4, in: 0...9999)
            case "m": number(1...2, in: 1...12)
            case "b", "B": name(among: CalendarTime.monthNames).map { $0 + 1 }
            case "a": name(among: CalendarTime.weekdayNames)
            case "d": number(1...2, in: 1...31)
            case "j": year == nil ? nil : number(1...3, in: 0...365)
            case "V": number(1...2, in: 1...53)
            case "u": number(1...1, in: 1...7)
            case "H": number(1...2, in: 0...23)
            case "M", "S": number(2...2, in: 0...59)
            case "L": number(1...3, in: 0...999)
            case "z": zoneMinutes()
            case "Z": sign().flatMap { sign in number(1...4, in: 0...1439).map { sign * $0 } }
            default: rest.popFirst() == UInt8(ascii: "%") ? 0 : nil
            }
        guard let found else { return false }
        switch letter {
        case "Y": year = found
        case "G": isoYear = found
        case "m", "b", "B": month = found
        case "d": day = found
        // MongoDB counts from 0 here, but from 1 in `$dateToString`.
        case "j":
            let date: (Int, Int, Int) = Timestamp.civil(Timestamp.days(year: year!, month: 1, day: 1) + Int64(found))
            (year, month, day) = (date.0, date.1, date.2)
        case "V": isoWeek = found
        case "u": isoWeekday = found
        case "H": hour = found
        case "M": minute = found
        case "S": second = found
        case "L": millisecond = found * (count - rest.count == 1 ? 100 : count - rest.count == 2 ? 10 : 1)
        case "z", "Z": offset = Int64(found) * 60
        default: break
        }
        return true
    }

    private mutating func number(_ widths: ClosedRange<Int>, in range: ClosedRange<Int>) -> Int? {
        let digits = rest.prefix(widths.upperBound).prefix { $0 &- 0x30 < 10 }
        rest = rest.dropFirst(digits.count)
        let number: Int = digits.reduce(0) { $0 * 10 + Int($1 - 0x30) }
        return widths.contains(digits.count) && range.contains(number) ? number : nil
    }

    private mutating func sign() -> Int? {
        guard rest.first == UInt8(ascii: "+") || rest.first == UInt8(ascii: "-") else { return nil }
        return rest.removeFirst() == UInt8(ascii: "+") ? 1 : -1
    }

    /// The letters that follow, in lower case.
    private mutating func word() -> String {
        let letters = rest.prefix(16).prefix { ($0 | 0x20) &- 0x61 < 26 }
        rest = rest.dropFirst(letters.count)
        return String(decoding: letters, as: UTF8.self).lowercased()
    }

    /// The index of a name that is written in full or with three letters.
    private mutating func name(among names: [String]) -> Int? {
        var word: String = word()
        if word == "sept" { word = "sep" }
        return word.isEmpty ? nil : names.firstIndex { (word.utf8.count == 3 ? $0.prefix(3) : $0[...]).lowercased() == word }
    }

    /// `Z`, `UTC`, `GMT`, `+01`, `+0130` or `+01:30`.
    private mutating func zoneMinutes() -> Int? {
        guard let sign = sign() else { return ["z", "utc", "gmt"].contains(word()) ? 0 : nil }
        guard let hours = number(2...2, in: 0...23) else { return nil }
        let hasColon: Bool = rest.first == UInt8(ascii: ":")
        if hasColon { rest.removeFirst() }
        guard hasColon || (rest.first ?? 0) &- 0x30 < 10 else { return sign * hours * 60 }
        return number(2...2, in: 0...59).map { sign * (hours * 60 + $0) }
    }
}
