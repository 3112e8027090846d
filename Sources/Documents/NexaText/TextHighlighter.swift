import CText

/// Chooses the fragments of one field. Matches that fit one fragment are grouped from left to
/// right, and the groups with the most distinct clauses, then the most matches, win.
struct TextHighlighter {
    /// Matches of a field beyond this many are not considered, which bounds time and memory.
    static let matchCountMax = 10_000

    private struct Span {
        var range: Range<Int>
        var clause: UInt32
    }

    private struct Group {
        /// Borrowed from the document.
        var text: UnsafeRawBufferPointer
        /// The number of the string within the field.
        var stringIndex: Int
        var matches: [Range<Int>]
        var clauses: Set<UInt32>
        var range: Range<Int> { matches[0].lowerBound..<matches[matches.count - 1].upperBound }
    }

    private let query: TextQuery
    private let fragmentCount: Int
    private let fragmentLength: Int
    private var groups: [Group] = []
    private var stringCount = 0
    private var matchCount = 0

    init(query: TextQuery, options: TextHighlight.Options) {
        func clamp(_ value: Int, _ range: ClosedRange<Int>) -> Int { min(max(value, range.lowerBound), range.upperBound) }
        self.query = query
        fragmentCount = clamp(options.fragmentCount, TextHighlight.Options.fragmentCountRange)
        fragmentLength = clamp(options.fragmentLength, TextHighlight.Options.fragmentLengthRange)
    }

    /// `text` must stay valid until `highlights` returns.
    mutating func add(_ text: UnsafeRawBufferPointer) {
        guard matchCount < Self.matchCountMax else { return }
        stringCount += 1
        var limit = 0
        for span in spans(in: text) {
            matchCount += 1
            if span.range.upperBound <= limit {
                let last = groups.count - 1
                groups[last].clauses.insert(span.clause)
                if let previous = groups[last].matches.last, span.range.lowerBound <= previous.upperBound {
                    groups[last].matches.removeLast()
                    groups[last].matches.append(previous.lowerBound..<max(previous.upperBound, span.range.upperBound))
                } else {
                    groups[last].matches.append(span.range)
                }
                continue
            }
            // A match that overlaps the previous group or is longer than a fragment is cut.
            let start = max(span.range.lowerBound, limit > 0 ? groups[groups.count - 1].range.upperBound : 0)
            limit = text.offset(start, movedBy: fragmentLength)
            let match = start..<min(span.range.upperBound, limit)
            groups.append(Group(text: text, stringIndex: stringCount, matches: [match], clauses: [span.clause]))
        }
    }

    func highlights(path: String) -> [TextHighlight] {
        func rank(_ index: Int) -> (Int, Int, Int) { (groups[index].clauses.count, groups[index].matches.count, -index) }
        var previousEnd = (stringIndex: 0, offset: 0)
        return groups.indices.sorted { rank($0) > rank($1) }.prefix(fragmentCount).sorted().map { index in
            let group = groups[index]
            // The context stops before other groups, so a fragment has no unmarked match, and
            // fragments do not overlap.
            var bounds = (lower: 0, upper: group.text.count)
            if index > 0, groups[index - 1].stringIndex == group.stringIndex { bounds.lower = groups[index - 1].range.upperBound }
            if previousEnd.stringIndex == group.stringIndex { bounds.lower = max(bounds.lower, previousEnd.offset) }
            if index + 1 < groups.count, groups[index + 1].stringIndex == group.stringIndex {
                bounds.upper = groups[index + 1].range.lowerBound
            }
            let range = fragment(around: group, within: bounds.lower..<bounds.upper)
            previousEnd = (group.stringIndex, range.upperBound)
            return highlight(group, range, path: path)
        }
    }

    private func spans(in text: UnsafeRawBufferPointer) -> [Span] {
        var spans: [Span] = []
        withUnsafeMutablePointer(to: &spans) { spans in
            nexa_text_match_spans(query.matcher.compiled, query.schema.analyzer.tokenizer, text.baseAddress, text.count, spans) {
                context, start, end, clause in
                let spans = context!.assumingMemoryBound(to: [Span].self)
                spans.pointee.append(Span(range: start..<end, clause: clause))
                return spans.pointee.count == TextHighlighter.matchCountMax
            }
        }
        return spans.sorted { $0.range.lowerBound < $1.range.lowerBound }
    }

    /// Spends the spare length on context, evenly where possible, and cuts at spaces if there are
    /// any.
    private func fragment(around group: Group, within bounds: Range<Int>) -> Range<Int> {
        let (text, core) = (group.text, group.range)
        let spare = fragmentLength - text.codePointCount(core)
        var start = max(bounds.lowerBound, text.offset(core.lowerBound, movedBy: -(spare / 2)))
        var end = min(bounds.upperBound, text.offset(start, movedBy: fragmentLength))
        start = max(bounds.lowerBound, text.offset(end, movedBy: -fragmentLength))
        if start > 0, let space = text[(start - 1)..<core.lowerBound].firstIndex(where: { $0 <= 0x20 }) { start = space + 1 }
        if end < text.count, let space = text[core.upperBound...end].lastIndex(where: { $0 <= 0x20 }) { end = space }
        return start..<end
    }

    private func highlight(_ group: Group, _ range: Range<Int>, path: String) -> TextHighlight {
        var (offset, codePoints, units) = (range.lowerBound, 0, 0)
        func advance(to target: Int) -> (codePoints: Int, units: Int) {
            let count = group.text.codePointCount(offset..<target)
            codePoints += count
            units += count + group.text[offset..<target].count { $0 >= 0xF0 }
            offset = target
            return (codePoints, units)
        }
        let ends = group.matches.map { (advance(to: $0.lowerBound), advance(to: $0.upperBound)) }
        return TextHighlight(
            path: path, text: String(decoding: group.text[range], as: UTF8.self),
            matches: ends.map { $0.codePoints..<$1.codePoints }, matchesUTF16: ends.map { $0.units..<$1.units })
    }
}

extension UnsafeRawBufferPointer {
    fileprivate func codePointCount(_ range: Range<Int>) -> Int { self[range].count { !UTF8.isContinuation($0) } }

    /// The byte offset `distance` code points from `start`, or the nearer end of the text.
    fileprivate func offset(_ start: Int, movedBy distance: Int) -> Int {
        let (step, end) = distance < 0 ? (-1, 0) : (1, count)
        var (offset, remaining) = (start, abs(distance))
        while remaining > 0, offset != end {
            offset += step
            if offset == end || !UTF8.isContinuation(self[offset]) { remaining -= 1 }
        }
        return offset
    }
}
