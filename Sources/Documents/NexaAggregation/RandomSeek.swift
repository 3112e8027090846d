import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

/// Fills a leading `$sample` with distinct documents that `EntrySampler` draws, instead of a scan.
///
/// The stage returns nothing before its input ends. So if too many draws are rejected, as when most
/// documents have expired, it is restarted and the scan runs after all.
final class RandomSeek {
    /// A smaller collection is scanned, and so is one of which a twentieth is wanted, as in
    /// MongoDB.
    private static let documentCountMin = 100
    private static let documentsPerSampleMin = 20
    /// Of one element of `seen`, while the set grows.
    private static let hashByteCount = 32

    private let engine: Engine
    private let collection: Collection
    private let lsn: LSN
    private let documentCount: Int
    private let ttlFilter: TTLFilter?
    private let stage: SampleStage
    private let computed: ComputedFields
    private var sampler: EntrySampler?
    /// The hashes of the keys so far. A collision costs one more draw.
    private var seen: Set<UInt64> = []
    private var memory: MemoryReservation
    private var drawCount = 0
    private var isAbandoned = false
    /// Documents that were read so far.
    private(set) var examinedCount = 0

    /// Nil unless `scan` reads the whole collection for a small `$sample`. It must outlive this
    /// object, which reads at its snapshot. A transaction has to scan, to see its own writes.
    init?(
        replacing scan: MatchScan, of collection: Collection, for first: Stage, _ computed: ComputedFields,
        _ source: PipelineSource
    ) {
        guard let stage = first as? SampleStage, scan.plan.access == .collection, !scan.plan.isFiltered,
            source.transaction == nil, source.store.optimizations.contains(.randomSeek),
            let count = source.engine.entryCount(under: collection.id, at: scan.lsn)?.count,
            count > Self.documentCountMin, stage.size < count / Self.documentsPerSampleMin
        else { return nil }
        (engine, self.collection, lsn, documentCount) = (source.engine, collection, scan.lsn, count)
        (self.stage, self.computed) = (stage, computed)
        ttlFilter = TTLFilter(of: collection, source.store.clock)
        memory = MemoryReservation(stage.work.context, for: "$sample")
    }

    /// Continues until the sample is complete or the step is over. Nil: the caller has to scan.
    func read() throws(DocumentError) -> StepOutcome? {
        guard !isAbandoned else { return nil }
        let sampler = try opened()
        let drawsPerDocument = max(1, Double(sampler.slotCount) / Double(documentCount))
        // A draw costs as much as scanning a few documents.
        guard Double(stage.size) * drawsPerDocument <= Double(documentCount / 2) else { return abandon() }
        let drawCountMax = min(Int(Double(4 * stage.size + 32) * drawsPerDocument), documentCount)
        var buffer: OutputBytes?
        while seen.count < stage.size {
            guard drawCount < drawCountMax else { return abandon() }
            drawCount += 1
            var byteCount = engine.options.blockByteCount
            if let (key, value) = try DocumentError.mapping({ () throws(StorageError) in try sampler.draw() }) {
                guard let document = DocumentView(key: DocumentWorker.documentKey(key), value: value.bytes, lsn: value.lsn) else {
                    // The scan reports the damage.
                    return abandon()
                }
                examinedCount += 1
                byteCount += document.bytes.count
                try memory.grow(to: (seen.count + 1) * Self.hashByteCount)
                if ttlFilter?.includes(document.bytes) ?? true, seen.insert(DocumentWorker.hash(key)).inserted {
                    _ = try stage.take(computed.added(to: document.rebased(on: collection.revisionBase), in: &buffer))
                }
            }
            if try stage.work.isTimeUp(after: byteCount) { return .paused }
        }
        release()
        return .done
    }

    /// Releases the engine's memory between two steps.
    func park() { sampler = nil }

    private func opened() throws(DocumentError) -> EntrySampler {
        if let sampler { return sampler }
        try engine.waitUntilApplied(lsn, mayBlock: true)
        let (lower, upper) = collection.keySpace
        let fresh = try DocumentError.mapping { () throws(StorageError) in
            try EntrySampler(engine, from: lower, below: upper, at: lsn, valueByteCountMin: StoredLayout.valueByteCountMin)
        }
        sampler = fresh
        return fresh
    }

    private func abandon() -> StepOutcome? {
        isAbandoned = true
        stage.restart()
        release()
        return nil
    }

    private func release() {
        (sampler, seen) = (nil, [])
        memory.shrink()
    }
}
