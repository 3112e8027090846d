import CSupport
import NexaDocumentModel

extension FilterBounds {
    /// Adds what a `$expr` or a join condition implies.
    mutating func add(_ implied: ExpressionBounds) {
        if !implied.isExact { isKnown = false }
        for (path, intervals) in implied.fields {
            var isExact = implied.isExact
            let ranges = intervals.map { ValueRange($0, collation, isExact: &isExact) }
            let values = ranges.count == 1 ? ValueRanges(ranges[0]) : ValueRanges(union: ranges)
            conditions.append(Condition(path: path.text, values: values, certainty: isExact ? .always : .perhaps))
        }
        for union in implied.unions {
            unions.append(
                union.map { implied in
                    var branch = FilterBounds(collation: collation)
                    branch.add(implied)
                    return branch
                })
        }
    }
}

extension ValueRange {
    /// Clears `isExact` if a bound is too long for an index, so that the range has other values
    /// too.
    fileprivate init(_ interval: ValueInterval, _ collation: Collation, isExact: inout Bool) {
        let lower = interval.lower?.value.withUnsafeBytes { EncodedValue($0, collation) }
        if lower?.isCut == true { isExact = false }
        if interval.isPoint, let lower {
            self.init(value: lower.bytes)
            return
        }
        self.init(NEXA_ORDER_NOWHERE, through: NEXA_ORDER_EXT)
        // Values that are cut to the same bytes are in no particular order.
        func kept(_ value: EncodedValue) -> [UInt8] {
            value.isCut ? Array(value.bytes[..<Int(NEXA_ORDER_BYTES_KEPT)]) : value.bytes
        }
        if let lower {
            self.lower =
                interval.lower!.isInclusive || lower.isCut ? ValueCut(before: kept(lower)) : ValueCut(behind: lower.bytes)
        }
        if let upper = interval.upper?.value.withUnsafeBytes({ EncodedValue($0, collation) }) {
            self.upper =
                interval.upper!.isInclusive || upper.isCut ? ValueCut(behind: kept(upper)) : ValueCut(before: upper.bytes)
        }
    }
}
