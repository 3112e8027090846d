import Synchronization

/// What decides a query's plan apart from the values in its filter.
package struct QueryShape: Equatable {
    /// Never 0. The bounds are always derived from the query itself.
    let hash: UInt64

    package init(hash: UInt64) { self.hash = hash | 1 }
}

/// The query shapes for which one index was chosen and had only a few entries: the next such query
/// takes the index without estimating or comparing costs.
///
/// A cached plan is used only if the new values lead to one batch of entries as well, so skewed
/// values cannot make it slow. Longer queries are always planned: that is a small part of their cost.
package struct PlanCache: ~Copyable, Sendable {
    /// Direct-mapped; a shape replaces the one in its slot.
    private let slots = InlineArray<16, Atomic<UInt64>> { _ in Atomic(0) }

    package func contains(_ shape: QueryShape) -> Bool { slots[Self.slot(shape)].load(ordering: .relaxed) == shape.hash }
    package func insert(_ shape: QueryShape) { slots[Self.slot(shape)].store(shape.hash, ordering: .relaxed) }
    package func remove(_ shape: QueryShape) { slots[Self.slot(shape)].store(0, ordering: .relaxed) }

    private static func slot(_ shape: QueryShape) -> Int { Int(truncatingIfNeeded: (shape.hash &* 0x9E37_79B9_7F4A_7C15) >> 60) }
}
