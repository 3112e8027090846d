import NexaSystem

/// The identity of a database. It is never reused, survives a rename and a move, and stays with
/// the name in a swap, which exchanges only collections.
package struct DatabaseID: Hashable, Sendable {
    package let high: UInt64
    package let low: UInt64

    package init(high: UInt64, low: UInt64) { (self.high, self.low) = (high, low) }

    /// Of the database `default`, which is neither created, dropped, renamed nor moved.
    package static var ofDefault: DatabaseID { DatabaseID(high: 0, low: 0) }

    static func random() -> DatabaseID { DatabaseID(high: .random(in: 2 ... .max), low: .random(in: .min ... .max)) }

    /// Of an entry that stores none. Every release keeps the time of creation when it renames a
    /// database or rewrites its entry, so all nodes derive the same id without a write.
    init(derivedFrom createdAt: Int64) { self.init(high: 1, low: UInt64(bitPattern: createdAt)) }

    /// Nil unless `text` is 32 lower-case hexadecimal digits.
    package init?(text: String) {
        guard let high = Hex.value(text.prefix(16)), let low = Hex.value(text.dropFirst(16)) else { return nil }
        self.init(high: high, low: low)
    }

    package var text: String { Hex.string(high) + Hex.string(low) }
}
