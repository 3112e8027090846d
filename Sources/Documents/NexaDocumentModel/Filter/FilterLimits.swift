// Limits that keep a hostile filter from costing more than a fraction of a second, to compile and for each document.

/// Bounds on the size of a filter. Each is reported as BAD_FILTER with the limit named.
package struct FilterLimits: Sendable {
    /// Conditions and logical operators together: each may be evaluated for each document.
    package var nodeCountMax = 1_000
    /// Logical operators within each other.
    package var depthMax = 100
    /// Segments of one dotted path.
    package var pathSegmentCountMax = 100
    /// Values of all `$in` and `$nin` lists together. They are sorted once, and each document needs a binary search.
    package var memberCountMax = 50_000
    /// Whether `$in` and `$nin` refuse maps that begin with an operator. A client that sends one expects it to be executed.
    /// Without it, a regular expression in them is a value too.
    var refusesOperatorsInLists = true
    /// Whether `$ne` with an object such as `{"$oid": ...}` also excludes the value that it spells. Not
    /// in a stored filter, which every release must read alike.
    var takesWrappers = true
    /// Whether `$type` takes its names as `ValueTypes.narrowed`.
    package var hasNarrowTypes = false
    /// Bytes of one `$regex`.
    package var patternByteCountMax = 32 << 10
    /// Patterns of one filter. Each may take `patternMemoryMax`.
    package var patternCountMax = 16
    /// The most memory for the program of a pattern and the states that matching keeps. A program that is close to the limit
    /// still has room for its states; without it, each match would allocate, and take twenty times as long.
    package var patternMemoryMax = 4 << 20
    /// The most instructions in a pattern's program: at worst, all are executed for each byte of a text. `\pL` takes 1,200.
    package var patternInstructionCountMax = 5_000
    /// The most instructions times bytes of one search, which cannot pause: about 20 s at worst,
    /// and a second as a rule.
    package static var patternWorkMax: Int { 1 << 31 }
    /// False on an event loop: large polygons throw `mustOffload`.
    let mayBlock: Bool

    package init(mayBlock: Bool = true) { self.mayBlock = mayBlock }

    /// For the filter of a partial index.
    package static let storedFilter: FilterLimits = {
        var limits = FilterLimits()
        limits.takesWrappers = false
        return limits
    }()

    /// For a filter whose lists hold what is stored in a document.
    package static let storedValues: FilterLimits = {
        var limits = FilterLimits()
        limits.memberCountMax = .max
        limits.refusesOperatorsInLists = false
        return limits
    }()
}
