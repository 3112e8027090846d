/// Counts the connections of an event loop whose last burst needed no sync and came in this window
/// of time or the one before. Each connection keeps the number of the window that counts it.
package struct RecentReaders {
    package static let windowNanoseconds: UInt64 = 10_000_000

    /// 0 stands for no window.
    private var window: UInt64 = 2
    private var windowEnd: UInt64 = 0
    private var current: Int = 0
    private var previous: Int = 0

    package init() {}

    @inline(__always)
    package mutating func add(_ mark: inout UInt64) {
        guard mark != window else { return }
        remove(&mark)
        (mark, current) = (window, current + 1)
    }

    @inline(__always)
    package mutating func remove(_ mark: inout UInt64) {
        if mark == window { current -= 1 } else if mark == window - 1 { previous -= 1 }
        mark = 0
    }

    /// Windows end only here, so that a read needs no clock.
    package mutating func count(at now: UInt64) -> Int {
        if now >= windowEnd { (window, windowEnd, previous, current) = (window + 1, now + Self.windowNanoseconds, current, 0) }
        return current + previous
    }
}
