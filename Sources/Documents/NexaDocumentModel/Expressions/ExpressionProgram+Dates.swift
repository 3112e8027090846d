import NexaWire

/// Operators on dates, in UTC or another time zone. For a null or missing date the result is null.
extension ExpressionProgram {
    func date(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let value = try operand(0, node, row)
        if value.isNullOrMissing {
            return node.op == .dateToString && hasOperand(3, node) ? try operand(3, node, row) : single.null
        }
        if node.op == .dateTrunc { return try truncate(value, node, row) }
        if node.op == .dateToString { return try format(value, node, row) }
        let date = try instant(value, node.op)
        guard let zone = try zone(1, node, row) else { return single.null }
        let time = CalendarTime(date, offset: zone.offset(at: date.seconds))
        switch node.op {
        case .year: return try self.value(time.year)
        case .month: return try self.value(time.month)
        case .dayOfMonth: return try self.value(time.day)
        case .dayOfWeek: return try self.value(time.weekday + 1)
        case .dayOfYear: return try self.value(time.dayOfYear)
        case .hour: return try self.value(time.hour)
        case .minute: return try self.value(time.minute)
        case .second: return try self.value(time.second)
        case .week: return try self.value(time.week)
        case .isoWeek: return try self.value(time.isoWeek.week)
        case .isoWeekYear: return try self.value(time.isoWeek.year)
        case .isoDayOfWeek: return try self.value(time.isoWeekday)
        default: return try self.value(time.millisecond)
        }
    }

    func instant(_ value: ValueBytes, _ op: ExpressionOperator) throws(DocumentError) -> Timestamp {
        guard let date = value.date else { throw wrongType(op, "a date or an ISO 8601 string", value) }
        return date
    }

    func value(_ date: Timestamp) throws(DocumentError) -> ValueBytes {
        let memory = try scratch.allocate(15)
        func store<T: BitwiseCopyable>(_ value: T, _ offset: Int) {
            memory.storeBytes(of: value, toByteOffset: offset, as: T.self)
        }
        if date.seconds >= 0, date.seconds <= UInt32.max, date.nanoseconds == 0 {
            store(UInt16(0xD6FF).bigEndian, 0)
            store(UInt32(date.seconds).bigEndian, 2)
            return ValueBytes(start: memory, count: 6)
        }
        if date.seconds >= 0, date.seconds < 1 << 34 {
            store(UInt16(0xD7FF).bigEndian, 0)
            store((UInt64(date.nanoseconds) << 34 | UInt64(date.seconds)).bigEndian, 2)
            return ValueBytes(start: memory, count: 10)
        }
        store(UInt16(0xC70C).bigEndian, 0)
        store(UInt8(0xFF), 2)
        store(date.nanoseconds.bigEndian, 3)
        store(date.seconds.bigEndian, 7)
        return ValueBytes(start: memory, count: 15)
    }

    /// The zone that operand `index` names; UTC without one, nil if it is null.
    func zone(_ index: Int, _ node: Node, _ row: ValueBytes) throws(DocumentError) -> TimeZone? {
        guard hasOperand(index, node) else { return utc }
        let value = try operand(index, node, row)
        if value.isNullOrMissing { return nil }
        guard let text = value.textBytes else { throw wrongType(node.op, "a string as 'timezone'", value) }
        // Most rows name the same zone as the row before.
        if let lastZone, lastZone.name.withUnsafeBytes({ areEqual($0, text) }) { return lastZone.zone }
        let name = text.text
        if zones[name] == nil { zones[name] = try findZone(name, node.op) }
        lastZone = zones[name].map { (Array(text), $0) }
        return zones[name]
    }

    private func findZone(_ name: String, _ op: ExpressionOperator) throws(DocumentError) -> TimeZone {
        if let zone = TimeZone(distance: name) { return zone }
        try work.requirePool()
        do throws(TimeZone.Failure) { return try .named(name) } catch {
            switch error {
            case .unknown:
                let given = name.prefix(64)
                throw failure(
                    op, "takes 'UTC', an offset such as '+02:00' or a name such as 'Europe/Berlin' as 'timezone', not '\(given)'"
                )
            case .noDatabase:
                let remedy = "install the package tzdata, or give an offset such as '+02:00'"
                throw failure(op, "finds no time zones in \(TimeZone.folder): \(remedy)")
            }
        }
    }

    // MARK: $dateTrunc

    private func truncate(_ value: ValueBytes, _ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let name = try operand(1, node, row)
        let size = hasOperand(2, node) ? try operand(2, node, row) : single[1]
        if name.isNullOrMissing || size.isNullOrMissing { return single.null }
        let unit = try unit(named: name, .dateTrunc)
        guard let firstWeekday = unit == .week ? try firstWeekday(4, node, row) : 0 else { return single.null }
        guard let count = hasOperand(2, node) ? size.wholeNumber : 1, count > 0 else {
            throw failure(.dateTrunc, "needs a 'binSize' of 1 or more")
        }
        guard let zone = try zone(3, node, row) else { return single.null }
        let bins = DateBins(unit: unit, size: count, zone: zone, firstWeekday: firstWeekday)
        guard let start = bins.start(of: try instant(value, .dateTrunc)) else {
            throw failure(.dateTrunc, "overflows the date range with a 'binSize' of \(count)")
        }
        return try self.value(start)
    }

    func unit(named name: ValueBytes, _ op: ExpressionOperator) throws(DocumentError) -> DateBins.Unit {
        // The name of any unit fits, with its header.
        var words: (UInt64, UInt64) = (0, 0)
        withUnsafeMutableBytes(of: &words) { $0.copyMemory(from: ValueBytes(rebasing: name.prefix($0.count))) }
        if let lastUnit, lastUnit.name == words { return lastUnit.unit }
        guard let unit = DateBins.Unit(rawValue: name.textBytes?.text ?? "") else {
            throw failure(
                op, "takes 'year', 'quarter', 'month', 'week', 'day', 'hour', 'minute', 'second' or 'millisecond' as 'unit'")
        }
        lastUnit = (words, unit)
        return unit
    }

    /// The day that operand `index` names, 0 for Sunday; Sunday without one, nil if it is null.
    func firstWeekday(_ index: Int, _ node: Node, _ row: ValueBytes) throws(DocumentError) -> Int? {
        guard hasOperand(index, node) else { return 0 }
        let day = try operand(index, node, row)
        if day.isNullOrMissing { return nil }
        let name = day.textBytes?.text.lowercased() ?? ""
        guard let weekday = CalendarTime.weekdayNames.firstIndex(where: { $0 == name || $0.prefix(3) == name }) else {
            throw failure(node.op, "needs the name of a day as 'startOfWeek'")
        }
        return weekday
    }

    // MARK: $dateToString

    private func format(_ value: ValueBytes, _ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        guard let zone = try zone(2, node, row) else { return single.null }
        // Without a format, a time of another zone than UTC has no Z.
        var pattern = Array((zone.isUTC ? "%Y-%m-%dT%H:%M:%S.%LZ" : "%Y-%m-%dT%H:%M:%S.%L").utf8)
        if hasOperand(1, node) {
            let format = try operand(1, node, row)
            if format.isNullOrMissing { return single.null }
            guard let text = format.textBytes else { throw wrongType(.dateToString, "a string as 'format'", format) }
            pattern = Array(text)
        }
        let date = try instant(value, .dateToString)
        let offset = zone.offset(at: date.seconds)
        let time = CalendarTime(date, offset: offset)
        // "%B" becomes up to 9 bytes, and `result` grows by doubling.
        var memory = MemoryReservation(work.context, for: "An expression")
        if pattern.count > 4096 { try memory.grow(to: 16 * pattern.count) }
        defer { memory.shrink() }
        var result: [UInt8] = []
        func put(_ number: Int, _ width: Int) {
            let digits = Array(String(number.magnitude).utf8)
            if number < 0 { result.append(UInt8(ascii: "-")) }
            result += [UInt8](repeating: UInt8(ascii: "0"), count: max(0, width - digits.count)) + digits
        }
        var index = 0
        while index < pattern.count {
            try work.note()
            guard pattern[index] == UInt8(ascii: "%") else {
                result.append(pattern[index])
                index += 1
                continue
            }
            let letter = index + 1 < pattern.count ? Character(Unicode.Scalar(pattern[index + 1])) : " "
            index += 2
            switch letter {
            case "Y": put(time.year, 4)
            case "m": put(time.month, 2)
            case "d": put(time.day, 2)
            case "H": put(time.hour, 2)
            case "M": put(time.minute, 2)
            case "S": put(time.second, 2)
            case "L": put(time.millisecond, 3)
            case "j": put(time.dayOfYear, 3)
            case "w": put(time.weekday + 1, 1)
            case "u": put(time.isoWeekday, 1)
            case "G": put(time.isoWeek.year, 4)
            case "V": put(time.isoWeek.week, 2)
            case "U": put(time.week, 2)
            case "b": result += CalendarTime.monthNames[time.month - 1].utf8.prefix(3)
            case "B": result += CalendarTime.monthNames[time.month - 1].utf8
            case "Z": put(Int(offset / 60), 1)
            case "z":
                result.append(UInt8(ascii: offset < 0 ? "-" : "+"))
                put(Int(offset.magnitude / 3600 * 100 + offset.magnitude / 60 % 60), 4)
            case "%": result.append(UInt8(ascii: "%"))
            default:
                throw failure(.dateToString, "supports %Y %m %b %B %d %H %M %S %L %j %w %u %U %G %V %z %Z and %% in its 'format'")
            }
        }
        return try result.span.withUnsafeBytes { bytes throws(DocumentError) in try textValue(bytes) }
    }
}
