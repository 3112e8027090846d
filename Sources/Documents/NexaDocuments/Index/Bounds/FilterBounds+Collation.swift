import CSupport
import NexaDocumentModel

extension FilterBounds {
    /// What the filter says about the entries of an index with this collation. Strings that were
    /// encoded with another one bound nothing there.
    package func inIndex(with other: Collation) -> FilterBounds {
        collation.agrees(with: other) ? self : removing(where: \.mayHoldStrings)
    }
}

extension FilterBounds.Condition {
    /// Whether a bound is a string, a map or an array. One of a single byte stands for a whole kind.
    fileprivate var mayHoldStrings: Bool {
        func holds(_ cut: ValueCut) -> Bool {
            cut.bytes.count > 1 && (NEXA_ORDER_STRING.rawValue...NEXA_ORDER_ARRAY.rawValue).contains(UInt32(cut.bytes[0]))
        }
        return values.ranges.contains { holds($0.lower) || holds($0.upper) }
    }
}
