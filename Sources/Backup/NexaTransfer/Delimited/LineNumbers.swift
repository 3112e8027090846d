/// A list of line numbers from the user, counted as in an editor: "2,104" or "1-3".
package struct LineNumbers: Equatable, Sendable {
    package private(set) var ranges: [ClosedRange<UInt64>] = []

    package init() {}

    /// Nil if `text` has another form.
    package init?(_ text: String) {
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            let ends = part.split(separator: "-", omittingEmptySubsequences: false).map { UInt64($0) }
            guard ends.count <= 2, let first = ends[0], let last = ends[ends.count - 1], first >= 1, first <= last else {
                return nil
            }
            ranges.append(first...last)
        }
    }

    package func contains(_ line: UInt64) -> Bool { ranges.contains { $0.contains(line) } }

    /// The list in the form that `init(_:)` reads; "" if it is empty. Files with the state of an import have it.
    var text: String { ranges.map { "\($0.lowerBound)-\($0.upperBound)" }.joined(separator: ",") }

    /// The same as a user types it: "2,5-7".
    var shortText: String {
        ranges.map { $0.count == 1 ? "\($0.lowerBound)" : "\($0.lowerBound)-\($0.upperBound)" }.joined(separator: ",")
    }

    /// A line of the list that is in `start..<end` and not in `earlier`; nil: there is none.
    package func firstLine(from start: UInt64 = 1, before end: UInt64, notIn earlier: LineNumbers) -> UInt64? {
        for range in ranges {
            var line = max(range.lowerBound, start)
            while line < end, let known = earlier.ranges.first(where: { $0.contains(line) }) {
                line = min(known.upperBound, end - 1) + 1
            }
            if line < end && line <= range.upperBound { return line }
        }
        return nil
    }

    var isEmpty: Bool { ranges.isEmpty }
    var last: UInt64 { ranges.map(\.upperBound).max() ?? 0 }
}
