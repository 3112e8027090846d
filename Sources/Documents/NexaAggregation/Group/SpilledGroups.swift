import NexaDocumentModel
import NexaQuery
import NexaWire

/// The partial groups that a `$group` has spilled, which come back group by group in the order of their first rows.
///
///     first keys ───────────────────────────────────────────► sort by ordinal ─► records
///     other keys ─► sort by hash ─► ordinal of the first record of the key ─┘
///
/// The ordinals of the first keys stay in memory, so a few large groups are sorted only once. Both sorts are stable.
/// If the order of the groups does not matter, the hash serves as the ordinal, and all are sorted
/// once. Keys that collide then share an ordinal.
final class SpilledGroups {
    private static let knownByteCountMax: Int = 256 << 10
    /// Approximately the memory of a key in `known`, without its bytes.
    private static let keyOverheadByteCount: Int = 64

    /// The first keys while records are added; afterwards the keys that have `currentHash`.
    private let known: GroupTable
    private var knownRoomByteCount: Int
    private var currentHash: UInt64?
    private var nextOrdinal: UInt64 = 0
    /// Its records are followed by their ordinals.
    private var byHash: RecordSorter?
    let byOrdinal: RecordSorter
    private let isOrdered: Bool
    private let work: WorkClock

    init(byteCountMax: Int, isOrdered: Bool, _ work: WorkClock) {
        self.isOrdered = isOrdered
        self.work = work
        known = GroupTable([], for: "$group", work)
        knownRoomByteCount = min(Self.knownByteCountMax, byteCountMax / 2)
        byHash = RecordSorter(for: "$group", work.context)
        byOrdinal = RecordSorter(for: "$group", work.context)
    }

    /// Groups have to be added in the order in which they appeared. Changes `record`.
    func add(_ record: RowBuffer, hash: UInt64) throws(DocumentError) {
        guard isOrdered else { return try byOrdinal.add(record.bytes, key: hash) }
        let key = GroupTable.key(of: record.bytes)
        if let group = known.find(key, hash) { return try byOrdinal.add(record.bytes, key: group.pointee.tag) }
        defer { nextOrdinal += 1 }
        // Never positive again, so a key that has gone to `byHash` stays there.
        knownRoomByteCount -= key.count + Self.keyOverheadByteCount
        if knownRoomByteCount > 0 {
            try known.group(key, hash).pointee.tag = nextOrdinal
            return try byOrdinal.add(record.bytes, key: nextOrdinal)
        }
        try record.reserve()
        record.output.appendBE(nextOrdinal)
        try byHash!.add(record.bytes, key: hash)
    }

    /// Call after the last `add` until it returns true; false: the step's time is up. Then read `byOrdinal`.
    func finish() throws(DocumentError) -> Bool {
        guard try byHash?.finish(work.isTimeUp) ?? true else { return false }
        while let (hash, bytes) = try byHash?.next() {
            if hash != currentHash { known.removeAll() }
            currentHash = hash
            let record = UnsafeRawBufferPointer(rebasing: bytes.dropLast(8))
            let count = known.count
            let group = try known.group(GroupTable.key(of: record), hash)
            if known.count > count {
                group.pointee.tag = UInt64(bigEndian: bytes.loadUnaligned(fromByteOffset: record.count, as: UInt64.self))
            }
            try byOrdinal.add(record, key: group.pointee.tag)
            if try work.isTimeUp(after: record.count) { return false }
        }
        byHash = nil
        known.removeAll()
        return try byOrdinal.finish(work.isTimeUp)
    }
}
