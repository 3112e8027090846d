import NexaWire

/// A hash table from values to numbers, in work memory. Keys are copied, and are equal if the
/// request's collation equates them.
///
///     entry = [number][byte count of the key][key]
final class ValueDictionary {
    private typealias Header = (number: Int, byteCount: Int)

    let memory: TableMemory
    private let collation: Collation
    private let hash: ValueHash
    private var slots = HashSlots()

    init(for subject: StaticString, _ work: WorkClock) {
        memory = TableMemory(work.context, for: subject, spillByteCount: nil)
        (collation, hash) = (work.collation, ValueHash(work.collation))
    }

    func contains(_ key: ValueBytes) -> Bool { find(key, hash(key)) != nil }

    /// Adds the key unless it is present, in which case its number is returned.
    func insert(_ key: ValueBytes, number: Int = 0) throws(DocumentError) -> Int? {
        let hash = hash(key)
        if let entry = find(key, hash) { return entry.load(as: Header.self).number }
        let entry = try memory.allocate(MemoryLayout<Header>.size + key.count)
        entry.storeBytes(of: (number, key.count), as: Header.self)
        (entry + MemoryLayout<Header>.size).copyMemory(from: key.baseAddress!, byteCount: key.count)
        try slots.insert(entry, hash: hash, memory)
        return nil
    }

    @inline(__always)
    private func find(_ key: ValueBytes, _ hash: UInt64) -> UnsafeMutableRawPointer? {
        slots.find(hash) {
            collation.equates(ValueBytes(start: $0 + MemoryLayout<Header>.size, count: $0.load(as: Header.self).byteCount), key)
        }
    }
}
