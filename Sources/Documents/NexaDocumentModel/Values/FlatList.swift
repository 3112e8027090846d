/// An array without the reference counting and bounds checks of Swift's own, for lists that are read for every row. Only debug
/// builds check an index. Confined to one thread.
package struct FlatList<Element: BitwiseCopyable>: ~Copyable {
    private var base: UnsafeMutablePointer<Element>
    private var capacity: Int
    package private(set) var count = 0

    package init(capacity: Int = 16) {
        self.capacity = capacity
        base = .allocate(capacity: capacity)
    }

    deinit { base.deallocate() }

    @inline(__always)
    package subscript(_ place: Int) -> Element {
        get {
            assert(place >= 0 && place < count)
            return base[place]
        }
        set { base[place] = newValue }
    }

    package mutating func append(_ element: Element) {
        if count == capacity { grow() }
        (base + count).initialize(to: element)
        count += 1
    }

    package mutating func removeAll() { count = 0 }

    package mutating func truncate(to count: Int) { self.count = min(count, self.count) }

    private mutating func grow() {
        let larger = UnsafeMutablePointer<Element>.allocate(capacity: 2 * capacity)
        larger.update(from: base, count: count)
        base.deallocate()
        base = larger
        capacity *= 2
    }
}
