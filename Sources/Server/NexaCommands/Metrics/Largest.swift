/// The `countMax` largest of any number of elements, in memory for twice as many. Of equal ones the
/// first are kept.
struct Largest<Element> {
    private let countMax: Int
    private var kept: [(element: Element, byteCount: UInt64)] = []
    /// Of the last element that remained when `kept` was last reduced.
    private var threshold: UInt64?

    init(countMax: Int) { self.countMax = countMax }

    mutating func add(_ element: @autoclosure () -> Element, byteCount: UInt64) {
        if let threshold, byteCount <= threshold { return }
        kept.append((element(), byteCount))
        guard kept.count == 2 * countMax else { return }
        kept = sorted
        threshold = kept.last?.byteCount
    }

    /// Largest first.
    var sorted: [(element: Element, byteCount: UInt64)] { Array(kept.sorted { $0.byteCount > $1.byteCount }.prefix(countMax)) }
}
