import Glibc

/// The size of the long tests. They are small in debug builds and with `NEXA_TEST_SCALE=small`, which the sanitizer runs set:
/// the same code paths with fewer rounds. Every test still runs, and no expectation depends on the size.
package enum TestScale {
    package static let isSmall: Bool = {
        #if DEBUG
            return getenv("NEXA_TEST_SCALE").map { String(cString: $0) } != "full"
        #else
            return getenv("NEXA_TEST_SCALE").map { String(cString: $0) } == "small"
        #endif
    }()

    /// Number of rounds of a test: `full` or `small`.
    package static func count<Count: BinaryInteger>(_ full: Count, small: Count) -> Count { isSmall ? small : full }

    /// All elements of a range, or every `step`th one in small runs, for tests that damage every byte.
    package static func sample(_ range: Range<Int>, oneIn step: Int = 13) -> StrideTo<Int> {
        stride(from: range.lowerBound, to: range.upperBound, by: isSmall ? step : 1)
    }
}
