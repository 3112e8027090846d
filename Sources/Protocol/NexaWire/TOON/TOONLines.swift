// TOON text as lines: comments and blank lines left out, blanks in front of a line turned into its depth (section 12 of the
// specification).

/// Where a text stopped being TOON.
package struct TOONError: Error, Equatable, CustomStringConvertible {
    /// Counted from 1.
    package var line: Int
    package var reason: String
    package var description: String { "line \(line): \(reason)" }
}

struct TOONLine {
    /// Counted from 1.
    var number: Int
    var depth: Int
    /// The bytes between the blanks.
    var content: Range<Int>
    /// Number of the first of the blank lines right in front; 0: there is none.
    var blankLine: Int
}

enum TOONLines {
    /// A level is two blanks. With `isTolerant` it is what the least indented line has, and all lines may have the same number of
    /// blanks in front, as a text has that was copied from a program.
    static func split(_ text: UnsafeRawBufferPointer, isTolerant: Bool) throws(TOONError) -> ContiguousArray<TOONLine> {
        var lines: ContiguousArray<TOONLine> = []
        var start = text.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0
        var number = 0
        var blankLine = 0
        while start < text.count {
            number += 1
            var end = start
            while end < text.count, text[end] != 0x0A { end += 1 }
            let next = end + 1
            if end > start, text[end - 1] == 0x0D { end -= 1 }
            var first = start
            while first < end, text[first] == 0x20 { first += 1 }
            if first < end, text[first] == UInt8(ascii: "#") {
                start = next
                continue
            }
            while end > first, text[end - 1] == 0x20 { end -= 1 }
            if isTolerant { while first < end, text[first] == 0x20 || text[first] == 0x09 { first += 1 } }
            if first == end {
                if blankLine == 0 { blankLine = number }
            } else {
                guard text[first] != 0x09 else { throw TOONError(line: number, reason: "tab in the indentation") }
                lines.append(TOONLine(number: number, depth: first - start, content: first..<end, blankLine: blankLine))
                blankLine = 0
            }
            start = next
        }
        try setDepths(&lines, isTolerant: isTolerant)
        return lines
    }

    /// From blanks to levels.
    private static func setDepths(_ lines: inout ContiguousArray<TOONLine>, isTolerant: Bool) throws(TOONError) {
        let base = isTolerant ? lines.first?.depth ?? 0 : 0
        let level = isTolerant ? lines.lazy.map { $0.depth - base }.filter { $0 > 0 }.min() ?? 2 : 2
        for index in lines.indices {
            let blankCount = lines[index].depth - base
            guard blankCount >= 0, blankCount % level == 0 else {
                throw TOONError(
                    line: lines[index].number,
                    reason: "the indentation of \(lines[index].depth) is not a multiple of \(level) spaces"
                )
            }
            lines[index].depth = blankCount / level
        }
    }
}
