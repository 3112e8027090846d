import Synchronization

/// What decides a query's plan apart from the values in its filter.
struct QueryShape: Equatable {
    /// Never 0. A collision costs time only: the bounds are always derived from the query itself.
    private(set) var hash: UInt64 = 0xCBF2_9CE4_8422_2325

    /// `indexIDs`: those that the query may use, so that a new index is considered at once.
    init(_ filter: FilterBounds, _ wish: PlanWish, indexIDs: some Sequence<UInt32>) {
        for id in indexIDs { mix(UInt64(id)) }
        for condition in filter.conditions {
            mix(condition.path)
            mix(condition.values.ranges.first?.isPoint ?? false ? 1 : 2)
        }
        mix((wish.order == nil ? 0 : 1) | (wish.count == nil ? 0 : 2) | (wish.countsOnly ? 4 : 0) | (filter.isWhole ? 8 : 0))
        for key in wish.order ?? [] {
            mix(key.path.text)
            mix(key.isDescending ? 1 : 2)
        }
        hash |= 1
    }

    /// FNV-1a, over words.
    private mutating func mix(_ word: UInt64) { hash = (hash ^ word) &* 0x100_0000_01B3 }
    private mutating func mix(_ bytes: [UInt8]) { for byte in bytes { mix(UInt64(byte) << 8) } }
}

/// The query shapes for which one index was chosen and had only a few entries: the next such query
/// takes the index without estimating or comparing costs.
///
/// A cached plan is used only if the new values lead to one batch of entries as well, so skewed
/// values cannot make it slow. Longer queries are always planned: that is a small part of their cost.
struct PlanCache: ~Copyable, Sendable {
    /// Direct-mapped; a shape replaces the one in its slot.
    private let slots = InlineArray<16, Atomic<UInt64>> { _ in Atomic(0) }

    func contains(_ shape: QueryShape) -> Bool { slots[Self.slot(shape)].load(ordering: .relaxed) == shape.hash }
    func insert(_ shape: QueryShape) { slots[Self.slot(shape)].store(shape.hash, ordering: .relaxed) }
    func remove(_ shape: QueryShape) { slots[Self.slot(shape)].store(0, ordering: .relaxed) }

    private static func slot(_ shape: QueryShape) -> Int { Int(truncatingIfNeeded: (shape.hash &* 0x9E37_79B9_7F4A_7C15) >> 60) }
}
