import NexaWire

/// The bins of `$dateTrunc`, counted from 2000-01-01 00:00 in the zone.
///
/// Bins of days and longer units follow the calendar, and single hours and minutes the clock. Bins
/// of several hours or shorter units have a fixed length, so daylight saving time shifts them.
struct DateBins {
    enum Unit: String {
        case year, quarter, month, week, day, hour, minute, second, millisecond
    }

    /// 2000-01-01, a Saturday, in days since 1970-01-01.
    private static let originDay: Int64 = 10_957
    /// The most days or longer units in a bin, as in MongoDB. It keeps calendar arithmetic in 64 bits.
    private static let calendarSizeMax: Int64 = 100_000_000_000

    let unit: Unit
    /// Units in a bin, at least 1.
    let size: Int64
    let zone: TimeZone
    /// 0: Sunday.
    let firstWeekday: Int

    /// The start of the bin that contains `date`; nil if that is beyond the range of dates.
    func start(of date: Timestamp) -> Timestamp? {
        switch unit {
        case .year: start(of: date, months: 12)
        case .quarter: start(of: date, months: 3)
        case .month: start(of: date, months: 1)
        case .week: start(of: date, days: 7, origin: Self.originDay + Int64((firstWeekday + 1) % 7))
        case .day: start(of: date, days: 1, origin: Self.originDay)
        case .hour: start(of: date, seconds: 3600)
        case .minute: start(of: date, seconds: 60)
        case .second: start(of: date, seconds: 1)
        case .millisecond: start(of: date, milliseconds: 1)
        }
    }

    private func start(of date: Timestamp, months: Int64) -> Timestamp? {
        guard size <= Self.calendarSizeMax else { return nil }
        let time = CalendarTime(date, offset: zone.offset(at: date.seconds))
        guard let month = floor(Int64(time.year - 2000) * 12 + Int64(time.month - 1), unit: months) else { return nil }
        let year = month.floorDivided(by: 12)
        return midnight(Timestamp.days(year: Int(year) + 2000, month: Int(month - year * 12) + 1, day: 1))
    }

    private func start(of date: Timestamp, days: Int64, origin: Int64) -> Timestamp? {
        guard size <= Self.calendarSizeMax else { return nil }
        let day = (date.seconds + zone.offset(at: date.seconds)).floorDivided(by: 86_400)
        return floor(day - origin, unit: days).flatMap { midnight(origin + $0) }
    }

    private func start(of date: Timestamp, seconds: Int64) -> Timestamp? {
        guard size == 1 else { return start(of: date, milliseconds: seconds * 1000) }
        let offset = zone.offset(at: date.seconds)
        let local = (date.seconds + offset).floorDivided(by: seconds) * seconds
        // A local time that occurs twice begins the bin in the occurrence that contains `date`.
        let start = zone.offset(at: local - offset) == offset ? local - offset : zone.instant(ofLocal: local)
        return Timestamp(seconds: start, nanoseconds: 0)
    }

    private func start(of date: Timestamp, milliseconds: Int64) -> Timestamp? {
        let origin = Timestamp(seconds: zone.instant(ofLocal: Self.originDay * 86_400), nanoseconds: 0)
        guard let elapsed = Int64(exactly: date.milliseconds - origin.milliseconds) else { return nil }
        return floor(elapsed, unit: milliseconds).flatMap { origin.adding(milliseconds: Int128($0)) }
    }

    /// Rounds down to a multiple of `size * unit`; nil on overflow.
    private func floor(_ count: Int64, unit: Int64) -> Int64? {
        let (length, isTooLong) = size.multipliedReportingOverflow(by: unit)
        guard !isTooLong else { return nil }
        let (start, isTooEarly) = count.floorDivided(by: length).multipliedReportingOverflow(by: length)
        return isTooEarly ? nil : start
    }

    /// If the clocks are set back over midnight, the day begins at the first occurrence.
    private func midnight(_ day: Int64) -> Timestamp? {
        guard day.magnitude < Timestamp.secondsMax / 86_400 else { return nil }
        return Timestamp(seconds: zone.instant(ofLocal: day * 86_400), nanoseconds: 0)
    }
}
