import Glibc

/// Finds the end of a line, or of a row in a delimited file.
struct LineScan {
    typealias Cut = RecordCutter.Cut

    let window: UnsafeRawBufferPointer
    /// Whether the input ends with the window.
    let isWhole: Bool
    /// A line feed, which may follow a carriage return; or a carriage return, and then line feeds
    /// end lines as well.
    let lineEnd: UInt8

    func line(from start: Int) -> Cut {
        let end = lineEnd == 0x0A ? find(lineEnd, from: start) : window[start...].firstIndex { $0 == 0x0D || $0 == 0x0A }
        return end.map { record(start, lineEnd: $0) } ?? remainder(from: start)
    }

    /// A row: one line, or several if there are line breaks within quotes. `skipsSpaces`: a quoted field may begin with spaces.
    func delimited(from start: Int, by delimiter: UInt8, skipsSpaces: Bool) -> Cut {
        var at = start
        var isFieldStart = true
        while at < window.count {
            let byte = window[at]
            if byte <= 0x0D && (byte == 0x0A || byte == lineEnd) { return record(start, lineEnd: at) }
            at += 1
            if byte == delimiter {
                isFieldStart = true
            } else if isFieldStart {
                isFieldStart = skipsSpaces && byte == 0x20
                guard byte == UInt8(ascii: "\"") else { continue }
                guard let behind = skipQuoted(from: at) else { return remainder(from: start) }
                at = behind
            }
        }
        return remainder(from: start)
    }

    /// The offset after the closing quote; nil if the window does not contain it and the byte after it.
    private func skipQuoted(from start: Int) -> Int? {
        var at = start
        while let quote = find(UInt8(ascii: "\""), from: at) {
            at = quote + 1
            if at == window.count { return isWhole ? at : nil }
            if window[at] != UInt8(ascii: "\"") { return at }
            at += 1
        }
        return nil
    }

    private func record(_ start: Int, lineEnd end: Int) -> Cut {
        if window[end] == 0x0A { return .record(withoutReturn(start, end), next: end + 1) }
        // CR LF is one line end. So is CR CR LF, which arises when Windows translates CR LF again.
        let feed = end + 1 < window.count && window[end + 1] == 0x0D ? end + 2 : end + 1
        guard feed < window.count || isWhole else { return .needsMore }
        return .record(start..<end, next: feed < window.count && window[feed] == 0x0A ? feed + 1 : end + 1)
    }

    private func withoutReturn(_ start: Int, _ end: Int) -> Range<Int> {
        start..<(end > start && window[end - 1] == UInt8(ascii: "\r") ? end - 1 : end)
    }

    /// The bytes before the end of the input are a record too. Its parser checks whether it is complete.
    private func remainder(from start: Int) -> Cut {
        if !isWhole { return .needsMore }
        return start == window.count ? .end : .record(withoutReturn(start, window.count), next: window.count)
    }

    private func find(_ byte: UInt8, from start: Int) -> Int? {
        guard start < window.count, let base = window.baseAddress,
            let place = memchr(base + start, Int32(byte), window.count - start)
        else { return nil }
        return UnsafeRawPointer(place) - base
    }
}
