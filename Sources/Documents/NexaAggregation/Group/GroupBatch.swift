import NexaWire

/// Rows of a `$group` that wait for their groups. In a table beyond the processor's cache a look-up
/// misses twice, for the slot and for the group; those of a batch overlap (group prefetching).
///
/// A row is a record of `GroupStage`.
struct GroupBatch: ~Copyable {
    static var countMax: Int { 32 }
    private static var rowByteCountMax: Int { 256 }

    private let bytes: UnsafeMutableRawPointer = .allocate(byteCount: countMax * rowByteCountMax, alignment: 64)
    private let hashes: UnsafeMutablePointer<UInt64> = .allocate(capacity: countMax)
    /// Complete rows.
    private(set) var count: Int = 0
    /// Of the row that is being written.
    private var byteCount: Int = 0

    deinit {
        bytes.deallocate()
        hashes.deallocate()
    }

    /// The row may be followed by unused bytes.
    subscript(place: Int) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: bytes + place * Self.rowByteCountMax, count: Self.rowByteCountMax)
    }

    func hash(at place: Int) -> UInt64 { hashes[place] }

    /// Adds a field to the current row. False: it is too large, and the batch takes no more rows.
    @inline(__always)
    mutating func append(field: UnsafeRawBufferPointer) -> Bool {
        guard byteCount + 4 + field.count <= Self.rowByteCountMax else { return false }
        let target: UnsafeMutableRawPointer = bytes + count * Self.rowByteCountMax + byteCount
        target.storeBytes(of: UInt32(field.count).bigEndian, as: UInt32.self)
        if let start = field.baseAddress { (target + 4).copyMemory(from: start, byteCount: field.count) }
        byteCount += 4 + field.count
        return true
    }

    /// The same for all fields of a row at once.
    @inline(__always)
    mutating func append(row: UnsafeRawBufferPointer) -> Bool {
        guard row.count <= Self.rowByteCountMax else { return false }
        (bytes + count * Self.rowByteCountMax).copyMemory(from: row.baseAddress!, byteCount: row.count)
        return true
    }

    /// `hash` is that of the row's key.
    @inline(__always)
    mutating func endRow(hash: UInt64) {
        hashes[count] = hash
        (count, byteCount) = (count + 1, 0)
    }

    mutating func removeAll() { (count, byteCount) = (0, 0) }
}
