import CSupport
import NexaStorage

/// The documents that other indexes lead to for the filter of a vector search, as a Bloom filter of their keys. Vectors of other
/// documents are passed over without a look-up, which costs a hundred times as much. The filter still runs on each document that is
/// read, so a false positive costs only time. Confined to one thread at a time.
final class FilterKeys {
    private static let bitsPerKey: UInt32 = 32

    private let scan: IndexScan
    private var hashes: [UInt64] = []
    private var memory: UnsafeMutablePointer<UInt8>?
    private var bloom = nexa_bloom()

    init(_ scan: IndexScan) { self.scan = scan }

    deinit { memory?.deallocate() }

    /// Entries that were read.
    var count: Int { hashes.count }

    /// Reads the entries; false: the step's time is up.
    func read(_ clock: inout StepClock, _ cancellation: Cancellation) throws(DocumentError) -> Bool {
        if memory != nil { return true }
        defer { scan.park() }
        guard try scan.forEachKey(&clock, cancellation, { hashes.append(DocumentWorker.hash($0)) }) else { return false }
        let byteCount = nexa_bloom_byte_count(hashes.count, Self.bitsPerKey)
        memory = .allocate(capacity: byteCount)
        let isBuilt =
            nexa_bloom_build(hashes, hashes.count, Self.bitsPerKey, memory, byteCount) == NEXA_OK
            && nexa_bloom_open(memory, byteCount, &bloom) == NEXA_OK
        precondition(isBuilt, "the keys are far fewer than a filter can hold")
        return true
    }

    @inline(__always)
    func mayContain(_ documentKey: UnsafeRawBufferPointer) -> Bool {
        nexa_bloom_may_contain(&bloom, DocumentWorker.hash(documentKey))
    }
}
