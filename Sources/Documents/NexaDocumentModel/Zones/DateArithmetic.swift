import NexaWire

extension DateBins.Unit {
    /// Of the units that follow the calendar by months; 0 for the others.
    private var months: Int { self == .year ? 12 : self == .quarter ? 3 : self == .month ? 1 : 0 }

    /// Of the units up to a week.
    private var milliseconds: Int64 {
        switch self {
        case .week: 604_800_000
        case .day: 86_400_000
        case .hour: 3_600_000
        case .minute: 60_000
        case .second: 1000
        default: 1
        }
    }

    /// Days and longer units keep the time on the zone's clocks, and a day that the month lacks becomes its last one. Shorter
    /// units have a fixed length. Nil beyond the range of dates.
    func adding(_ count: Int64, to date: Timestamp, in zone: TimeZone) -> Timestamp? {
        var length = Int128(count) * Int128(milliseconds)
        guard months > 0 || self == .week || self == .day else { return date.adding(milliseconds: length) }
        let offset: Int64 = zone.offset(at: date.seconds)
        if months > 0 {
            guard count.magnitude < 1 << 40 else { return nil }
            let time = CalendarTime(date, offset: offset)
            let month: Int = time.year * 12 + time.month - 1 + Int(count) * months
            let day: Int64 = min(
                CalendarTime.firstDay(ofMonth: month) + Int64(time.day - 1), CalendarTime.firstDay(ofMonth: month + 1) - 1)
            length = Int128(day - (date.seconds + offset).floorDivided(by: 86_400)) * 86_400_000
        }
        guard let moved = date.adding(milliseconds: length) else { return nil }
        return Timestamp(
            seconds: zone.instant(ofLocal: moved.seconds + offset, preferring: offset), nanoseconds: date.nanoseconds)
    }

    /// How many boundaries of this unit lie after `start`, up to and including `end`. `firstWeekday`: 0 is Sunday.
    func count(from start: Timestamp, to end: Timestamp, in zone: TimeZone, firstWeekday: Int) -> Int128 {
        if self == .millisecond { return end.milliseconds - start.milliseconds }
        let (before, after): (Int64, Int64) = (zone.offset(at: start.seconds), zone.offset(at: end.seconds))
        let seconds: Int64 = milliseconds / 1000
        func ordinal(_ date: Timestamp, _ offset: Int64) -> Int64 {
            guard months > 0 else {
                // 1970-01-01 was a Thursday.
                let shift: Int64 = self == .week ? Int64(4 - firstWeekday) * 86_400 : 0
                return (date.seconds + offset + shift).floorDivided(by: seconds)
            }
            let time = CalendarTime(date, offset: offset)
            return Int64((time.year * 12 + time.month - 1).floorDivided(by: months))
        }
        // Hours and shorter units pass in real time, so those that the clocks skip or repeat are corrected for.
        let correction: Int64 = months == 0 && seconds <= 3600 ? (before - after) / seconds : 0
        return Int128(ordinal(end, after) - ordinal(start, before) + correction)
    }
}

extension CalendarTime {
    static let weekdayNames: [String] = ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"]
    static let monthNames: [String] = [
        "January", "February", "March", "April", "May", "June", "July", "August", "September", "October", "November", "December",
    ]

    /// 1: Monday.
    var isoWeekday: Int { (weekday + 6) % 7 + 1 }
    /// Week 1 begins on the first Sunday of the year.
    var week: Int { (dayOfYear + 6 - weekday) / 7 }

    /// In days since 1970-01-01. `month` counts from January of the year 0.
    static func firstDay(ofMonth month: Int) -> Int64 {
        let year: Int = month.floorDivided(by: 12)
        return Timestamp.days(year: year, month: month - year * 12 + 1, day: 1)
    }

    /// In days since 1970-01-01. Week 1 is the one with January 4.
    static func day(isoYear year: Int, week: Int, weekday: Int) -> Int64 {
        let monday: Int64 = (Timestamp.days(year: year, month: 1, day: 4) + 3).floorDivided(by: 7) * 7 - 3
        return monday + Int64((week - 1) * 7 + weekday - 1)
    }
}
