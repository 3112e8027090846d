import NexaWire

/// Operators that make dates of strings and parts, and calculate with dates. A null operand makes the result null.
extension ExpressionProgram {
    func dateAdd(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let (start, name, amount) = (try operand(0, node, row), try operand(1, node, row), try operand(2, node, row))
        if start.isNullOrMissing || name.isNullOrMissing || amount.isNullOrMissing { return single.null }
        guard let zone = try zone(3, node, row) else { return single.null }
        let (date, unit): (Timestamp, DateBins.Unit) = (try instant(start, node.op), try unit(named: name, node.op))
        guard let count = amount.wholeNumber else { throw wrongType(node.op, "an integer as 'amount'", amount) }
        guard count != .min, let moved = unit.adding(node.op == .dateAdd ? count : -count, to: date, in: zone) else {
            throw failure(node.op, "overflows the date range")
        }
        return try value(moved)
    }

    func dateDiff(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let (start, end, name) = (try operand(0, node, row), try operand(1, node, row), try operand(2, node, row))
        // A misspelled constant is an error even where another operand is null.
        if !name.isNullOrMissing, nodes[Int(operands[Int(node.firstOperand) + 2])].op == .constant {
            _ = try unit(named: name, .dateDiff)
        }
        if start.isNullOrMissing || end.isNullOrMissing || name.isNullOrMissing { return single.null }
        let isWeek: Bool = name.textBytes?.elementsEqual("week".utf8) ?? false
        guard let firstWeekday = isWeek ? try firstWeekday(4, node, row) : 0, let zone = try zone(3, node, row) else {
            return single.null
        }
        let unit: DateBins.Unit = try unit(named: name, .dateDiff)
        let count: Int128 = unit.count(
            from: try instant(start, .dateDiff), to: try instant(end, .dateDiff), in: zone, firstWeekday: firstWeekday)
        guard let count = Int(exactly: count) else { throw failure(.dateDiff, "overflows a 64-bit integer") }
        return try value(count)
    }

    func dateToParts(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        guard let zone = try zone(1, node, row) else { return single.null }
        let isISO: ValueBytes = hasOperand(2, node) ? try operand(2, node, row) : single.bool(false)
        if isISO.isNullOrMissing { return single.null }
        guard isISO.kind == .bool else { throw wrongType(.dateToParts, "a boolean as 'iso8601'", isISO) }
        let value = try operand(0, node, row)
        if value.isNullOrMissing { return single.null }
        let date: Timestamp = try instant(value, .dateToParts)
        let time = CalendarTime(date, offset: zone.offset(at: date.seconds))
        let start: Int = stack.byteCount
        defer { popStack(to: start) }
        try reserveStack(128, from: start)
        let output: OutputBytes = stack.output
        func write(_ name: StaticString, _ number: Int) {
            output.writeString(name)
            output.writeInt(number)
        }
        output.writeMapHeader(7)
        if isISO.isTrue {
            write("isoWeekYear", time.isoWeek.year)
            write("isoWeek", time.isoWeek.week)
            write("isoDayOfWeek", time.isoWeekday)
        } else {
            write("year", time.year)
            write("month", time.month)
            write("day", time.day)
        }
        write("hour", time.hour)
        write("minute", time.minute)
        write("second", time.second)
        write("millisecond", time.millisecond)
        return try valueOfStack(from: start)
    }

    /// A part beyond its usual range carries over: month 14 is February of the next year.
    func dateFromParts(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        func part(_ index: Int, or standard: Int, in range: ClosedRange<Int> = -32768...32767) throws(DocumentError) -> Int? {
            guard hasOperand(index, node) else { return standard }
            let value = try operand(index, node, row)
            if value.isNullOrMissing { return nil }
            if let number = value.wholeNumber, range.contains(Int(number)) { return Int(number) }
            let bounds: String = range.upperBound == .max ? "" : " from \(range.lowerBound) to \(range.upperBound)"
            throw failure(.dateFromParts, "needs an integer\(bounds) as '\(node.op.operandNames!.names[index])'")
        }
        let first: Int = hasOperand(0, node) ? 0 : 3
        guard let hour = try part(6, or: 0), let minute = try part(7, or: 0), let second = try part(8, or: 0, in: .min ... .max),
            let millisecond = try part(9, or: 0, in: .min ... .max), let zone = try zone(10, node, row),
            let year = try part(first, or: 1970, in: 1...9999), let period = try part(first + 1, or: 1),
            let day = try part(first + 2, or: 1)
        else { return single.null }
        let days: Int64 =
            first == 0
            ? CalendarTime.firstDay(ofMonth: year * 12 + period - 1) + Int64(day - 1)
            : CalendarTime.day(isoYear: year, week: period, weekday: day)
        let minutes: Int64 = (days * 24 + Int64(hour)) * 60 + Int64(minute)
        let elapsed = Int128(second) * 1000 + Int128(millisecond)
        guard let local = Timestamp(seconds: minutes * 60, nanoseconds: 0).adding(milliseconds: elapsed) else {
            throw failure(.dateFromParts, "overflows the date range")
        }
        return try value(
            Timestamp(seconds: zone.instant(ofLocal: local.seconds, preferring: nil), nanoseconds: local.nanoseconds))
    }

    /// `onError` replaces a string that cannot be read, but neither a bad format nor a bad zone.
    func dateFromString(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let (input, given): (ValueBytes, ValueBytes) = (try operand(0, node, row), try operand(1, node, row))
        let format: UnsafeRawBufferPointer? = given.textBytes
        guard format != nil || given.isNullOrMissing else { throw wrongType(node.op, "a string as 'format'", given) }
        if let format, !DateText.isValid(format: format) {
            throw failure(node.op, "supports %Y %m %b %B %d %j %G %V %u %H %M %S %L %z %Z and %% in its 'format'")
        }
        let zone: TimeZone? = try zone(2, node, row)
        if input.isNullOrMissing { return hasOperand(4, node) ? try operand(4, node, row) : single.null }
        guard let text = input.textBytes else {
            guard hasOperand(3, node) else { throw wrongType(node.op, "a string as 'dateString'", input) }
            return try operand(3, node, row)
        }
        guard let zone, format != nil || !hasOperand(1, node) else { return single.null }
        let parsed: DateText? = if let format { DateText(text, format: format) } else { DateText(guessing: text) }
        if let date = parsed?.instant(in: zone) { return try value(date) }
        if hasOperand(3, node) { return try operand(3, node, row) }
        let shown = String(decoding: text.prefix(64), as: UTF8.self)
        guard parsed == nil else { throw failure(node.op, "takes no 'timezone' for '\(shown)', which has its own") }
        throw failure(node.op, "cannot read '\(shown)' as a date \(format == nil ? "without a 'format'" : "in its 'format'")")
    }
}
