import NexaDocumentModel
import NexaWire

/// A row of the build side that has one of the hashes of a probe.
struct LookupCandidate: BitwiseCopyable {
    /// Ascending in the order of the rows, and equal for the same row.
    let position: Int
    /// Of the row in a `LookupTable`.
    let address: UInt
    let byteCount: Int
}

/// The build side of a hash join in memory: rows by the hashes of their keys.
final class LookupTable {
    /// A group for each hash, with a list of `LookupCandidate`.
    private let hashes: GroupTable
    private var count: Int = 0

    init(byteCountMax: Int, _ work: WorkClock) {
        hashes = GroupTable(
            [Accumulator(operation: .push, name: [], argument: 0)], for: "$lookup", spillByteCount: byteCountMax, isBinary: true,
            work)
    }

    /// Adds a row; false: the table is full, and of no further use.
    func add(_ row: ValueBytes, _ keys: JoinKeys) throws(DocumentError) -> Bool {
        guard hashes.memory.mayAllocate(row.count) else { return false }
        let copy = try hashes.memory.allocate(row.count)
        copy.copyMemory(from: row.baseAddress!, byteCount: row.count)
        let candidate = LookupCandidate(position: count, address: UInt(bitPattern: copy), byteCount: row.count)
        count += 1
        try keys.eachInnerHash(of: row) { hash throws(DocumentError) in
            let state = hashes.state(try Self.withKey(hash) { key throws(DocumentError) in try hashes.group(key) }, 0)
            if hashes.lastElement(state.pointee)?.load(as: LookupCandidate.self).position != candidate.position {
                try withUnsafeBytes(of: candidate) { bytes throws(DocumentError) in _ = try hashes.append(bytes, state) }
            }
            return !hashes.memory.isFull
        }
        return !hashes.memory.isFull
    }

    /// The rows that have the hash, in order.
    func find(_ hash: UInt64, _ body: (LookupCandidate) throws(DocumentError) -> Void) throws(DocumentError) {
        guard let group = try Self.withKey(hash, { hashes.find($0) }) else { return }
        try hashes.eachElement(hashes.state(group, 0).pointee) { bytes throws(DocumentError) in
            try body(bytes.load(as: LookupCandidate.self))
        }
    }

    /// Seven bytes of the hash as a MessagePack string, which the table compares fastest.
    private static func withKey<Result>(_ hash: UInt64, _ body: (ValueBytes) throws(DocumentError) -> Result)
        throws(DocumentError) -> Result
    {
        try withUnsafeBytes(of: (hash << 8 | 0xA7).littleEndian, body)
    }
}
