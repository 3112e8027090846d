import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaText
import NexaWire

/// The leader's background work on one text index: the build, folds and merges.
///
///     documents ── build ──┐
///                          ├──► new segment, deletions in the others ── merge ──► fewer segments
///     frozen deltas ─ fold ┘
///
/// A step reads one snapshot and commits at most one log record, which is valid only if the
/// manifest is unchanged. All progress is in the manifest, so the work resumes after a crash or on
/// a new leader; only an unfinished merge starts again. Confined to one thread.
package final class TextIndexMaintenance {
    package enum Outcome { case worked, waitingForMemory, settled }

    /// With this many segments, merges take precedence over folds, and so in the end over writers.
    private static let crowdedSegmentCount: Int = 48
    /// Up to this many keys are deleted one by one: range tombstones slow all readers a little.
    private static let pointDeleteCountMax: Int = 256

    package let index: TextIndex
    /// The memory of the build or a fold.
    package let memory: JobMemory
    /// Documents that the build has read since it started or resumed.
    package private(set) var documentCount: Int = 0
    package private(set) var segmentCount: Int = 0

    private let store: DocumentStore
    private let collection: Collection
    private let mergeMemory: JobMemory
    private var segments: [LiveSegment] = []
    /// The LSN of the manifest as this object last read or wrote it.
    private var manifestLSN: LSN = 0
    /// Deltas below `generation` await their fold. `writtenByteCount` is as of the freeze.
    private var frozen: (generation: UInt64, writtenByteCount: Int)?
    private var merge: SegmentMerge?

    package init(_ store: DocumentStore, _ collection: Collection, _ index: TextIndex) {
        self.store = store
        self.collection = collection
        self.index = index
        memory = JobMemory(store.memory, for: "The maintenance of a text index")
        mergeMemory = JobMemory(store.memory, for: "The merge of a text index")
    }

    /// `isIdle`: writes have paused, so all deltas are folded and more segments are merged.
    package func step(isIdle: Bool) throws(DocumentError) -> Outcome {
        do throws(DocumentError) { return try work(isIdle: isIdle) } catch {
            // A merge may have lost pages with the record, so start again from the store.
            (manifestLSN, merge, segments) = (0, nil, [])
            memory.release()
            mergeMemory.release()
            throw error
        }
    }

    private func work(isIdle: Bool) throws(DocumentError) -> Outcome {
        let source = try TextSource(store, index, at: store.engine.makeSnapshot(atLeast: store.engine.settledLSN()))
        guard var manifest = try TextManifest.read(index, source.reader, at: source.snapshot.lsn) else { return .settled }
        guard manifest.fingerprint == index.fingerprint else { return try restart(manifest) }
        segmentCount = manifest.segments.count
        var hasOldDeltas: Bool = false
        if manifest.lsn != manifestLSN {
            (manifestLSN, frozen, merge) = (manifest.lsn, nil, nil)
            mergeMemory.release()
            hasOldDeltas = try deltas(of: manifest, below: .max, source).isValid
        }
        if frozen == nil, hasOldDeltas || index.backlogByteCount >= (isIdle ? 1 : store.textOptions.foldByteCount) {
            let written: Int = index.writtenByteCount
            frozen = (index.freezeDeltas(store), written)
            return .worked
        }
        if merge == nil, let abandoned: UInt64 = manifest.merging.take() {
            let batch = WriteBatch()
            deleteKeys(withPrefix: TextKey.prefix(.segment, abandoned, of: index.id), from: batch)
            return try commit(batch, manifest, source)
        }
        let isQuiet: Bool = isIdle && frozen == nil && manifest.buildStart == nil
        let picked: [UInt64] =
            merge?.inputs.map(\.info.id)
            ?? MergePolicy.pick(manifest.segments, documentCountMax: store.textOptions.segmentDocumentCountMax, isIdle: isQuiet)
        if picked.isEmpty { mergeMemory.release() }
        guard frozen != nil || !picked.isEmpty || manifest.buildStart != nil else {
            if isIdle { segments = [] }
            memory.release()
            return .settled
        }
        segments = try LiveSegment.open(manifest, source, reusing: segments, caches: false)
        let isCrowded: Bool =
            manifest.segments.count(where: { $0.documentCount < store.textOptions.segmentDocumentCountMax / 2 })
            >= Self.crowdedSegmentCount
        if !picked.isEmpty, frozen == nil || isCrowded || memory.isWaiting, try reserveMerge(of: picked) {
            return try stepMerge(of: picked, manifest, source)
        }
        guard frozen != nil || manifest.buildStart != nil, try memory.reserve(12 * store.textOptions.foldByteCount) else {
            return .waitingForMemory
        }
        defer { memory.release() }
        return try frozen != nil ? fold(manifest, source) : build(manifest, source)
    }

    /// Discards the index and builds it again with this node's analyzer.
    private func restart(_ manifest: TextManifest) throws(DocumentError) -> Outcome {
        try index.commit(.building, manifest, store)
        documentCount = 0
        return .worked
    }

    // MARK: New segments

    private func deltas(of manifest: TextManifest, below generation: UInt64, _ source: TextSource) throws(DocumentError)
        -> EngineIterator
    {
        try source.entries(
            from: TextKey.prefix(.delta, of: index.id) + manifest.deltaStart,
            below: TextKey.prefix(.delta, generation, of: index.id))
    }

    private func fold(_ manifest: TextManifest, _ source: TextSource) throws(DocumentError) -> Outcome {
        guard let (generation, writtenByteCount) = frozen else { return .worked }
        let entries: EngineIterator = try deltas(of: manifest, below: generation, source)
        let batch = WriteBatch(reserve: 64 << 10)
        let empty: WriteBatch.Mark = batch.mark
        var set = DeltaSet()
        while entries.isValid, set.byteCount < store.textOptions.foldByteCount {
            guard try set.add(stored: entries.key, entries.value, of: index) else { return try restart(manifest) }
            if set.count <= Self.pointDeleteCountMax { batch.delete(key: entries.key) }
            try DocumentError.mapping { () throws(StorageError) in try entries.next() }
        }
        let end: [UInt8] = entries.isValid ? Array(entries.key) : TextKey.prefix(.delta, generation, of: index.id)
        if set.count > Self.pointDeleteCountMax {
            batch.truncate(to: empty)
            deleteKeys(from: TextKey.prefix(.delta, of: index.id) + manifest.deltaStart, below: end, from: batch)
        }
        var changed: TextManifest = manifest
        changed.deltaStart = Array(end.dropFirst(TextKey.prefixByteCount))
        let byteCount: Int = set.byteCount + set.count * TextKey.deltaPrefixByteCount
        if set.count > 0 { try addSegment(set, changed, batch, source) }
        index.noteFolded(entries.isValid ? byteCount : .max, upTo: writtenByteCount)
        if !entries.isValid { frozen = nil }
        return .worked
    }

    /// The build ignores concurrent writes: their deltas supersede what it reads.
    private func build(_ manifest: TextManifest, _ source: TextSource) throws(DocumentError) -> Outcome {
        let space = collection.keySpace
        let documents: EngineIterator = try source.entries(from: space.lower + (manifest.buildStart ?? []), below: space.upper)
        guard documents.isValid else {
            try index.commit(.ready, manifest, store)
            return .worked
        }
        let terms = DocumentTerms()
        var set = DeltaSet()
        var readByteCount: Int = 0
        while documents.isValid, max(set.byteCount, readByteCount / 16) < store.textOptions.foldByteCount {
            let key = UnsafeRawBufferPointer(rebasing: documents.key[Collection.prefixByteCount...])
            guard let document = DocumentView(key: key, value: documents.value, lsn: documents.lsn) else {
                throw DocumentError(.corruption, "A document of '\(collection.name)' cannot be read; run `nexadb check`")
            }
            do throws(DocumentError) { try index.collect(document.bytes, key: key, into: terms) } catch {
                try index.commit(.failed(error.message), manifest, store)
                return .worked
            }
            if terms.count > 0 { set.add(key, terms: terms, fingerprint: index.fingerprint) }
            readByteCount += documents.value.count
            documentCount += 1
            try DocumentError.mapping { () throws(StorageError) in try documents.next() }
        }
        var changed: TextManifest = manifest
        // Keys are UTF-8, which has no byte FF.
        changed.buildStart = documents.isValid ? Array(documents.key[Collection.prefixByteCount...]) : [0xFF]
        try addSegment(set, changed, WriteBatch(reserve: 64 << 10), source)
        return .worked
    }

    private func addSegment(_ set: consuming DeltaSet, _ manifest: TextManifest, _ batch: WriteBatch, _ source: TextSource)
        throws(DocumentError)
    {
        set.normalize()
        var changed: TextManifest = manifest
        for (place, var live) in segments.enumerated() {
            try live.delete(supersededBy: set, source)
            live.deletions?.putChangedPages(ofSegment: live.info.id, index, to: batch)
            changed.segments[place] = live.info
        }
        let writer: SegmentWriter = try set.invert(id: store.engine.newestLSN + 1, index)
        writer.takePages(of: index, into: batch)
        if writer.info.documentCount > 0 { changed.segments.append(writer.info) }
        _ = try commit(batch, changed, source)
    }

    // MARK: Merges

    private func reserveMerge(of ids: [UInt64]) throws(DocumentError) -> Bool {
        if merge != nil { return true }
        return try mergeMemory.reserve(SegmentMerge.byteCount(segments.filter { ids.contains($0.info.id) }))
    }

    private func stepMerge(of ids: [UInt64], _ manifest: TextManifest, _ source: TextSource) throws(DocumentError) -> Outcome {
        let merge: SegmentMerge =
            merge ?? SegmentMerge(segments.filter { ids.contains($0.info.id) }, id: store.engine.newestLSN + 1)
        let isComplete: Bool = try merge.step(byteCount: store.textOptions.mergeStepByteCount, source)
        let batch = WriteBatch(reserve: 64 << 10)
        merge.writer.takePages(of: index, into: batch)
        var changed: TextManifest = manifest
        changed.merging = isComplete ? nil : merge.writer.info.id
        self.merge = isComplete ? nil : merge
        guard isComplete else { return try commit(batch, changed, writesManifest: manifest.merging == nil, source) }
        defer { mergeMemory.release() }
        let (info, deletions) = merge.result(segments)
        deletions?.putChangedPages(ofSegment: info.id, index, to: batch)
        for input: TextManifest.Segment in manifest.segments where ids.contains(input.id) { delete(input, from: batch) }
        changed.segments.removeAll { ids.contains($0.id) }
        if info.documentCount > 0 { changed.segments.append(info) }
        // A search begins with the largest, whose hits prune the most in the others.
        changed.segments.sort { $0.liveCount > $1.liveCount }
        return try commit(batch, changed, source)
    }

    // MARK: Records

    private func delete(_ segment: TextManifest.Segment, from batch: WriteBatch) {
        guard segment.pageCount <= Self.pointDeleteCountMax / 8 else {
            return deleteKeys(withPrefix: TextKey.prefix(.segment, segment.id, of: index.id), from: batch)
        }
        for page: UInt32 in [0..<UInt32(segment.pageCount), Deletions.pageNumbers(of: segment)].joined() {
            TextKey.withPage(page, ofSegment: segment.id, index.id) { batch.delete(key: $0) }
        }
    }

    private func deleteKeys(withPrefix prefix: [UInt8], from batch: WriteBatch) {
        deleteKeys(from: prefix, below: KeySpace.upperBound(ofPrefix: prefix), from: batch)
    }

    private func deleteKeys(from lower: [UInt8], below upper: [UInt8], from batch: WriteBatch) {
        lower.withUnsafeBytes { lower in upper.withUnsafeBytes { batch.deleteRange(start: lower, end: $0) } }
    }

    /// Commits under a latch, so that nothing is written after a drop or a replacement. The
    /// record is not synced: a crash loses it only together with all later ones.
    private func commit(
        _ batch: WriteBatch, _ manifest: TextManifest, writesManifest: Bool = true, _ source: TextSource
    ) throws(DocumentError) -> Outcome {
        if writesManifest { manifest.put(of: index, to: batch) }
        store.engine.prepare(batch)
        try store.engine.latches.withLatches([0]) { () throws(DocumentError) in
            guard try manifest.isCurrent(index, source.reader) else { return }
            source.reader.release()
            let lsn: LSN = try DocumentError.mapping { () throws(StorageError) in try store.engine.commit(batch, durability: .os)
            }
            if writesManifest { manifestLSN = lsn }
        }
        return .worked
    }
}
