/// The similarity measure: a larger score means nearer.
package enum VectorMetric: String, Sendable, CaseIterable {
    /// Cosine of the angle, -1 ... 1.
    case cosine
    /// Dot product.
    case dot
    /// Euclidean distance, negated: 0 is the best.
    case l2
}
