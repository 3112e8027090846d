import NexaDocuments

/// A rewrite rule, access path or fast path that changes the cost of a query but not its result.
///
/// `--disable-optimizations` turns them off by name, to work around a bad plan and for the
/// metamorphic test, which compares results with each one on and off.
package enum Optimization: UInt8, CaseIterable, Sendable {
    // MARK: Rewrite rules

    case filterPushdown
    case limitPushdown
    case sortPushdown
    case sortElimination
    case projectionPushdown
    case topK
    case countPushdown
    case groupPushdown

    // MARK: Joins

    case expressionBounds
    case hashJoin
    case memoize
    case parameterizedJoin

    // MARK: Sampling

    case randomSeek

    // MARK: Access paths

    case backwardScan
    case incrementalSort
    case indexOnlyScan
    case indexScan
    case indexUnion
    case orderedMerge
    case parallelScan
    case planCache
    case replanning
    case skipScan
    case valueLookup

    // MARK: Execution

    case joinFilter
    case vectorization

    /// In kebab case, such as `filter-pushdown`.
    package var name: String { "\(self)".map { $0.isUppercase ? "-" + $0.lowercased() : String($0) }.joined() }
}

extension Optimizations {
    package init(disabling optimizations: [Optimization]) {
        self.init(disabled: optimizations.reduce(0) { $0 | 1 << $1.rawValue })
    }

    /// Parses the names of those to disable: separated by commas, `all` or `off`.
    package init?(parsing text: String) {
        let names = text == "off" ? [] : text.split(separator: ",", omittingEmptySubsequences: false)
        let named = names.compactMap { name in Optimization.allCases.first { $0.name == name } }
        guard text == "all" || named.count == names.count else { return nil }
        self.init(disabling: text == "all" ? Optimization.allCases : named)
    }

    /// The inverse of `init(parsing:)`.
    package var text: String {
        disabled == 0 ? "off" : Optimization.allCases.filter { !contains($0) }.map(\.name).joined(separator: ",")
    }

    package func contains(_ optimization: Optimization) -> Bool { disabled & 1 << optimization.rawValue == 0 }
}
