import NexaDocumentModel
import NexaDocuments

/// A set of document keys in work memory: a hash table with linear probing over an arena.
struct KeySet: ~Copyable {
    enum Insertion { case inserted, present, full }

    /// A set this small needs no reservation.
    private static let freeByteCount = 32 << 10

    /// Each key follows its length, as a `UInt16`.
    private var keys = ByteArena(capacity: 256)
    /// The upper half of the key's hash, and the key's offset; 0: free.
    private var slots: ContiguousArray<UInt64> = []
    private var memory: MemoryReservation?
    private(set) var count = 0

    init(_ context: WorkContext?) {
        if let context { memory = MemoryReservation(context, for: "The index scan") }
    }

    func contains(_ key: UnsafeRawBufferPointer) -> Bool { count > 0 && slots[slot(of: key, DocumentWorker.hash(key))] != 0 }

    /// The set is full if it has `countMax` keys, or memory is short.
    mutating func insert(_ key: UnsafeRawBufferPointer, countMax: Int) -> Insertion {
        let hash = DocumentWorker.hash(key)
        if count > 0, slots[slot(of: key, hash)] != 0 { return .present }
        // Both tables exist during a rehash.
        let byteCount = keys.byteCount + 2 + key.count + 48 * (count + 1)
        guard count < countMax, byteCount < 1 << 32, byteCount <= Self.freeByteCount || memory?.tryGrow(to: byteCount) == true
        else { return .full }
        if 2 * count >= slots.count { rehash() }
        _ = keys.append(count: 2) { $0.storeBytes(of: UInt16(key.count), as: UInt16.self) }
        slots[slot(of: key, hash)] = hash & ~0xFFFF_FFFF | UInt64(keys.append(key))
        count += 1
        return .inserted
    }

    /// The slot that has the key, or the free one where it belongs.
    private func slot(of key: UnsafeRawBufferPointer, _ hash: UInt64) -> Int {
        var position = Int(hash >> 32) & (slots.count - 1)
        while slots[position] != 0 {
            if slots[position] >> 32 == hash >> 32 {
                let offset = Int(slots[position] & 0xFFFF_FFFF)
                let length = keys.bytes(at: offset - 2, count: 2).loadUnaligned(as: UInt16.self)
                if areEqual(keys.bytes(at: offset, count: Int(length)), key) { break }
            }
            position = (position + 1) & (slots.count - 1)
        }
        return position
    }

    private mutating func rehash() {
        var larger = ContiguousArray<UInt64>(repeating: 0, count: max(64, 2 * slots.count))
        for slot in slots where slot != 0 {
            var position = Int(slot >> 32) & (larger.count - 1)
            while larger[position] != 0 { position = (position + 1) & (larger.count - 1) }
            larger[position] = slot
        }
        slots = larger
    }
}
