import CSupport
import Glibc
import NexaWire

/// Finds the end of a JSON value: a separate one, one in a line, or an element of an array.
struct JSONScan {
    typealias Cut = RecordCutter.Cut

    let window: UnsafeRawBufferPointer
    /// Whether the input ends with the window.
    let isWhole: Bool
    var lineEnd: UInt8 = 0x0A

    private static let endlessComment = "a comment does not end"

    // MARK: Records

    /// The line at `start`, or several lines if one map extends over them.
    func line(from start: Int) -> Cut {
        let line = LineScan(window: window, isWhole: isWhole, lineEnd: lineEnd).line(from: start)
        // Most lines end with the closing bracket of their map, and need no further check.
        guard case .record(let range, let next) = line, !range.isEmpty, window[range.upperBound - 1] != UInt8(ascii: "}"),
            let first = JSONBlank.end(in: window, from: start), first < range.upperBound, window[first] == UInt8(ascii: "{")
        else { return line }
        switch value(at: first) {
        case .record(let spread, _) where spread.upperBound > next && isJSON(spread):
            return endOfLine(behind: spread.upperBound).map { .record(spread, next: $0) } ?? .needsMore
        case .needsMore: return .needsMore
        default: return line
        }
    }

    private func isJSON(_ range: Range<Int>) -> Bool {
        let output = OutputBytes(capacity: range.count)
        let text = UnsafeRawBufferPointer(rebasing: window[range])
        return (try? JSONParser.parse(text, into: output, extensions: .slips)) != nil
    }

    /// The start of the next line if only a comma follows in this one; nil if the window does not contain the line's end.
    private func endOfLine(behind start: Int) -> Int? {
        var at = start
        while at < window.count, window[at] != lineEnd, [0x20, 0x09, 0x0D, UInt8(ascii: ",")].contains(window[at]) {
            at += 1
        }
        if at == window.count { return isWhole ? at : nil }
        return window[at] == lineEnd ? at + 1 : start
    }

    /// The next value in a sequence, with or without commas between the values.
    func value(from start: Int) -> Cut {
        guard var at = JSONBlank.end(in: window, from: start) else { return unended(Self.endlessComment) }
        if at < window.count && window[at] == UInt8(ascii: ",") {
            guard let behind = JSONBlank.end(in: window, from: at + 1) else { return unended(Self.endlessComment) }
            at = behind
        }
        if at == window.count { return isWhole ? .end : .needsMore }
        return value(at: at)
    }

    /// An element of an array. `mapCount`: the number of maps around the array; their other members are skipped.
    func element(from start: Int, isFirst: Bool, mapCount: Int) -> Cut {
        guard var at = JSONBlank.end(in: window, from: start) else { return unended(Self.endlessComment) }
        if !isFirst && at < window.count && window[at] != UInt8(ascii: "]") {
            guard window[at] == UInt8(ascii: ",") else { return .broken("',' or ']' is missing") }
            guard let behind = JSONBlank.end(in: window, from: at + 1) else { return unended(Self.endlessComment) }
            at = behind
        }
        if at == window.count { return unended("the array does not end") }
        if window[at] != UInt8(ascii: "]") { return value(at: at, isElement: true) }
        return mapCount == 0 ? behindArray(at + 1) : behindMaps(at + 1, mapCount)
    }

    /// After an array: the end of the input, or the first element of another array.
    private func behindArray(_ start: Int) -> Cut {
        guard let at = JSONBlank.end(in: window, from: start) else { return unended(Self.endlessComment) }
        if at == window.count { return isWhole ? .end : .needsMore }
        guard window[at] == UInt8(ascii: "[") else { return .broken("nothing may follow the array") }
        return element(from: at + 1, isFirst: true, mapCount: 0)
    }

    private func behindMaps(_ start: Int, _ mapCount: Int) -> Cut {
        guard let end = containerEnd(from: start, depth: mapCount, isElement: true),
            let at = JSONBlank.end(in: window, from: end)
        else { return unended("the object around the array does not end") }
        if at == window.count { return isWhole ? .end : .needsMore }
        return .broken("nothing may follow the object that holds the array")
    }

    private func unended(_ fault: String) -> Cut { isWhole ? .broken(fault) : .needsMore }

    // MARK: Values

    /// `isElement`: within an array, so that a line that begins with a map does not mean a new record.
    func value(at start: Int, isElement: Bool = false) -> Cut {
        let end =
            switch window[start] {
            case UInt8(ascii: "{"), UInt8(ascii: "["): containerEnd(from: start, depth: 0, isElement: isElement)
            case UInt8(ascii: "\""): stringEnd(from: start + 1, isElement: isElement).end
            default: wordEnd(from: start)
            }
        guard let end else { return isWhole ? .record(start..<window.count, next: window.count) : .needsMore }
        return end == start ? .broken("a value cannot begin here") : .record(start..<end, next: end)
    }

    /// The offset after the bracket that closes the value. If a bracket or quote is missing, the offset before the next record.
    private func containerEnd(from start: Int, depth: Int, isElement: Bool) -> Int? {
        var at = start
        var depth = depth
        while at < window.count {
            switch window[at] {
            case UInt8(ascii: "{"):
                if !isElement && at > start && window[at - 1] == lineEnd && !mayHoldMap(at, start, depth) { return at - 1 }
                depth += 1
            case UInt8(ascii: "["): depth += 1
            case UInt8(ascii: "}"), UInt8(ascii: "]"):
                depth -= 1
                if depth == 0 { return at + 1 }
            case UInt8(ascii: "\""):
                let string = stringEnd(from: at + 1, isElement: isElement)
                guard let end = string.end, string.isClosed else { return string.end }
                at = end
                continue
            case UInt8(ascii: "#"), UInt8(ascii: "/"):
                guard let end = JSONBlank.commentEnd(in: window, from: at) else { return nil }
                at = max(at + 1, end)
                continue
            case 0x1E where !isElement: return at
            default: break
            }
            at += 1
        }
        return nil
    }

    /// Whether valid JSON can have a map at `at`, within the value that begins at `start`.
    private func mayHoldMap(_ at: Int, _ start: Int, _ depth: Int) -> Bool {
        let before = window[start..<at].last { $0 != 0x20 && $0 != 0x09 && $0 != 0x0A && $0 != 0x0D }
        if before == UInt8(ascii: ":") { return true }
        let isInList = depth > 1 || window[start] == UInt8(ascii: "[")
        return isInList && (before == UInt8(ascii: ",") || before == UInt8(ascii: "["))
    }

    /// The offset after the closing quote. If the quote is missing, the offset before the next record.
    private func stringEnd(from start: Int, isElement: Bool) -> (end: Int?, isClosed: Bool) {
        var at = start
        while true {
            at = JSONBytes.firstSpecial(window, from: at)
            guard at < window.count else { return (nil, false) }
            switch window[at] {
            case UInt8(ascii: "\""): return (at + 1, true)
            case UInt8(ascii: "\\"): at += 2
            case lineEnd where !isElement:
                if at + 1 == window.count { return (isWhole ? at : nil, false) }
                if window[at + 1] == UInt8(ascii: "{") { return (at, false) }
                at += 1
            case 0x1E where !isElement: return (at, false)
            default: at += 1
            }
        }
    }

    private func wordEnd(from start: Int) -> Int? {
        var at = start
        while at < window.count {
            switch window[at] {
            case 0x20, 0x09, 0x0A, 0x0D, 0x1E, UInt8(ascii: ","), UInt8(ascii: "]"), UInt8(ascii: "}"), UInt8(ascii: "{"),
                UInt8(ascii: "["), UInt8(ascii: "\""):
                return at
            default: at += 1
            }
        }
        return isWhole ? at : nil
    }
}
