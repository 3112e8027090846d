import NexaDocuments
import NexaStorage
import NexaTable

extension Reader {
    /// Loads documents that are looked up next into the processor's cache: see `Prefetcher`. `key` gives the engine's
    /// keys of at most `Prefetcher.countMax` documents.
    @inline(__always)
    package func prefetch(_ count: Int, _ key: (Int) -> UnsafeRawBufferPointer) {
        // For a single document nothing is gained.
        guard count > 1 else { return }
        for place in 0..<count { prefetch(key(place), hash: DocumentWorker.hash(key(place))) }
        withUnsafeTemporaryAllocation(of: ExpectedBlock.self, capacity: Prefetcher.countMax) { blocks in
            var blockCount = 0
            for place in 0..<count {
                let key = key(place)
                let hash = DocumentWorker.hash(key)
                guard !prefetchEntry(hash: hash), let block = expectBlock(key, hash: hash) else { continue }
                blocks.initializeElement(at: blockCount, to: block)
                blockCount += 1
            }
            for block in blocks[..<blockCount] { block.prefetch() }
        }
    }
}
