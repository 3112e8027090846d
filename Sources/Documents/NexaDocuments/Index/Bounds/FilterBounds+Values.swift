/// How many values the documents in some part of an index have in one of its fields.
package enum Multiplicity: Sendable {
    case one
    /// No value is an array, but the path may pass through one.
    case onePerElement
    case many
}

extension FilterBounds {
    /// The most sets that `values(at:_:)` returns.
    private static let alternativeCountMax = 8

    /// Sets of which each contains a value that every match has at `path`, the narrowest first;
    /// none if the path is unbounded.
    ///
    /// Conditions on a single value are intersected. Those on an array are alternatives, since each
    /// may be met by another element. A disjunction contributes the union of its branches' sets.
    package func values(at path: [UInt8], _ multiplicity: Multiplicity) -> [ValueRanges] {
        var required: [ValueRanges] = []
        var alternatives: [(element: Int, values: ValueRanges)] = []
        func add(_ values: ValueRanges, isUniversal: Bool, element: Int) {
            if isUniversal || multiplicity == .one {
                required.append(values)
            } else if multiplicity == .onePerElement, element != 0, alternatives.last?.element == element {
                alternatives.append((element, alternatives.removeLast().values.intersection(values)))
            } else {
                alternatives.append((element, values))
            }
        }
        for condition in conditions where condition.path == path {
            add(condition.values, isUniversal: condition.isUniversal, element: condition.element)
        }
        for union in unions where union.allSatisfy({ $0.names(path) }) {
            let branches = union.compactMap { $0.values(at: path, multiplicity).first }
            if branches.count == union.count {
                add(ValueRanges(union: branches.flatMap(\.ranges)), isUniversal: false, element: 0)
            }
        }
        let common = ValueRanges(intersecting: required[...])
        if alternatives.isEmpty { return common.map { [$0] } ?? [] }
        return alternatives.map { ($0.values.width, $0.values) }.sorted { $0.0 < $1.0 }.prefix(Self.alternativeCountMax)
            .map { common?.intersection($0.1) ?? $0.1 }
    }

    /// Whether the bounds at `path` depend on its multiplicity.
    package func dependsOnMultiplicity(of path: [UInt8]) -> Bool {
        conditions.reduce(0) { $0 + ($1.path != path ? 0 : $1.isUniversal ? 2 : 1) } > 1
            || unions.contains { $0.allSatisfy { $0.names(path) } }
    }

    /// Whether a document matches if it has one of `values(at:)` in each bounded field, and matches
    /// `given`. `multiplicity` returns nil for a field that is not bounded.
    package func isDecided(given: FilterBounds?, by multiplicity: ([UInt8]) -> Multiplicity?) -> Bool {
        isKnown
            && conditions.allSatisfy { condition in
                if let multiplicity = multiplicity(condition.path), condition.certainty == .always,
                    multiplicity == .one || !dependsOnMultiplicity(of: condition.path)
                {
                    return true
                }
                return given?.implies(condition) ?? false
            }
            && unions.allSatisfy { union in
                guard let path = union.first?.conditions.first?.path, multiplicity(path) == .one else { return false }
                return union.allSatisfy { $0.names(path) && $0.isDecided(given: nil) { $0 == path ? .one : nil } }
            }
    }

    /// The number of ranges in all conditions, to which the cost of deriving bounds is
    /// proportional.
    package var rangeCount: Int {
        func count(_ all: [Condition]) -> Int { all.reduce(0) { $0 + 1 + $1.values.ranges.count } }
        return count(conditions) + count(regions) + unions.joined().reduce(0) { $0 + $1.rangeCount }
    }
}

extension ValueRanges {
    /// Nil for no sets. Halving takes O(n log n) for n ranges in all.
    fileprivate init?(intersecting sets: ArraySlice<ValueRanges>) {
        guard let first = sets.first else { return nil }
        let middle = sets.startIndex + sets.count / 2
        self = sets.count == 1 ? first : Self(intersecting: sets[..<middle])!.intersection(Self(intersecting: sets[middle...])!)
    }

    /// How little the set restricts: 0 for single values, then by the number of open ends.
    fileprivate var width: Int {
        guard let first = ranges.first, let last = ranges.last, !ranges.allSatisfy(\.isPoint) else { return 0 }
        // The bounds of whole types are one byte long.
        return 1 + (first.lower.bytes.count == 1 ? 1 : 0) + (last.upper.bytes.count == 1 ? 1 : 0)
    }
}
