import CSupport
import NexaDocumentModel
import NexaStorage
import NexaTable

/// Loads the documents that the next requests will read into the processor's cache together. A look-up waits for memory twice,
/// some 200 ns in all, and in a table three times as often. Without this, the look-ups of a burst of requests would wait one
/// after the other.
extension DocumentWorker {
    /// The most keys that are loaded together. A processor has about a dozen loads in progress at once.
    package static let prefetchCountMax = 16

    /// Notes the key of a document that is looked up soon. After at most `prefetchCountMax` keys, call `prefetch`; the bytes of
    /// the keys have to stay valid until then.
    package func willRead(_ collectionID: UInt32, key: UnsafeRawBufferPointer) {
        guard expectedCount < Self.prefetchCountMax, NameRules.isValidKey(key) else { return }
        let hash = Self.hash(engineKey(collectionID, key))
        (expected + expectedCount).initialize(to: ExpectedRead(collectionID: collectionID, key: key, hash: hash))
        expectedCount += 1
    }

    /// Loads the documents whose keys were noted.
    package func prefetch() {
        let reads = UnsafeMutableBufferPointer(start: expected, count: expectedCount)
        expectedCount = 0
        // For a single document nothing is gained.
        guard reads.count > 1 else { return }
        for read in reads { reader.prefetch(hash: read.hash) }
        var areInTables = false
        for index in reads.indices where !reader.prefetchEntry(hash: reads[index].hash) {
            let read = reads[index]
            reads[index].block = reader.expectBlock(engineKey(read.collectionID, read.key), hash: read.hash)
            areInTables = true
        }
        if areInTables { for read in reads { read.block?.prefetch() } }
    }
}

extension DocumentWorker {
    /// Called before each item of a batch is applied. If the block cache has had a miss, reads the
    /// documents of the next items in parallel.
    @inline(__always)
    func loadItems(from place: Int, _ progress: inout BatchLoading) {
        guard place >= progress.loadedEnd, engine.blockMissCount != progress.missCount else { return }
        progress.missCount = engine.blockMissCount
        progress.loadedEnd = place + BlockBatch.countMax
        guard plan.items[place].options.mayBlock, !plan.hasNewKeysOnly else { return }
        engine.loadBlocks(plan.items.count - place, at: .max) { plan.engineKey(plan.items[place + $0]) }
    }
}

/// How far the documents of a batch were read ahead.
struct BatchLoading {
    fileprivate var missCount: UInt64
    fileprivate var loadedEnd: Int = 0

    init(_ engine: Engine) { missCount = engine.blockMissCount }
}

/// A document that is looked up soon.
struct ExpectedRead {
    let collectionID: UInt32
    let key: UnsafeRawBufferPointer
    let hash: UInt64
    /// Where the document lies, if it is in a table.
    var block: ExpectedBlock?
}
