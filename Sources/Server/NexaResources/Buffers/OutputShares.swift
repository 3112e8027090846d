/// The claims for output by database: the bytes that each holds, and those that it waits for.
package struct OutputShares: Sendable {
    /// A database that holds no more than this cannot keep a claim waiting by itself.
    private let harmlessByteCountMax: Int
    private var held: [String: Int] = [:]
    private var wanted: [String: Int] = [:]

    package init(harmlessByteCountMax: Int) { self.harmlessByteCountMax = harmlessByteCountMax }

    /// A negative count releases bytes.
    package mutating func hold(_ byteCount: Int, for database: String) { Self.add(byteCount, to: &held[database]) }
    /// A negative count ends a wait.
    package mutating func want(_ byteCount: Int, for database: String) { Self.add(byteCount, to: &wanted[database]) }

    /// Whether `database` waits for buffers while its own clients occupy them.
    package func isBacklogged(_ database: String) -> Bool {
        wanted[database] != nil && held[database, default: 0] > harmlessByteCountMax
    }

    /// Whether a database that holds less than `database` waits.
    package func keepsOthersWaiting(_ database: String) -> Bool {
        guard let own: Int = held[database], own > harmlessByteCountMax else { return false }
        return wanted.keys.contains { held[$0, default: 0] < own }
    }

    private static func add(_ byteCount: Int, to total: inout Int?) {
        let sum: Int = (total ?? 0) + byteCount
        assert(sum >= 0, "a database releases only what it has claimed")
        total = sum == 0 ? nil : sum
    }
}
