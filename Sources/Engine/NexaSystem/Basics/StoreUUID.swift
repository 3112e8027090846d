/// The identity of a store: 16 random bytes, the same in all its files and on all nodes that hold a copy of it.
package struct StoreUUID: Hashable, Sendable {
    package var high: UInt64
    package var low: UInt64

    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    package static func random() -> StoreUUID {
        StoreUUID(high: .random(in: 1 ... .max), low: .random(in: 1 ... .max))
    }
}

extension StoreUUID: CustomStringConvertible {
    package var description: String { Hex.string(high) + Hex.string(low) }
}
