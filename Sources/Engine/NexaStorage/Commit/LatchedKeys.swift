/// The keys of one holder in the queue of `KeyLatches`: an open-addressing set of 32-bit
/// fingerprints, 8 to 16 bytes per key. Keys with the same fingerprint wait for each other.
final class LatchedKeys {
    /// 0 is an empty slot. No slots: every key.
    private var slots: [UInt32] = []
    /// No earlier holder has one of its keys. Guarded by the queue's lock.
    var isGranted: Bool = false

    /// All keys.
    init() {}

    init(_ hashes: [UInt64]) {
        var slots: [UInt32] = Array(repeating: 0, count: 2 << (Int.bitWidth - hashes.count.leadingZeroBitCount))
        for hash: UInt64 in hashes {
            let fingerprint: UInt32 = Self.fingerprint(hash)
            slots[Self.slot(of: fingerprint, in: slots)] = fingerprint
        }
        self.slots = slots
    }

    func contains(_ hash: UInt64) -> Bool { has(Self.fingerprint(hash)) }

    func overlaps(_ other: LatchedKeys) -> Bool {
        if slots.count > other.slots.count { return other.overlaps(self) }
        return slots.isEmpty || slots.contains { $0 != 0 && other.has($0) }
    }

    private func has(_ fingerprint: UInt32) -> Bool { slots.isEmpty || slots[Self.slot(of: fingerprint, in: slots)] != 0 }

    /// Fibonacci hashing, because some callers pass small numbers as hashes.
    private static func fingerprint(_ hash: UInt64) -> UInt32 { max(1, UInt32((hash &* 0x9E37_79B9_7F4A_7C15) >> 32)) }

    /// The slot that has the fingerprint, or the empty one where it belongs.
    @inline(__always)
    private static func slot(of fingerprint: UInt32, in slots: [UInt32]) -> Int {
        var slot = Int(fingerprint) & (slots.count - 1)
        while slots[slot] != 0, slots[slot] != fingerprint { slot = (slot + 1) & (slots.count - 1) }
        return slot
    }
}
