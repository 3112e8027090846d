import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTable
import NexaWire

/// Folds a partition's delta entries into its blocks and deletes them, online, with optimistic
/// validation:
///
///     read entries and block at one LSN ──► new block ──► latch documents ──► validate ──► commit
///
/// An entry that was overwritten meanwhile stays, and overrides the new block as it did the old
/// one. Only the index's maintenance thread writes blocks. Confined to that thread.
final class PartitionFold {
    /// The entries folded per WAL record. Writers of their documents block meanwhile.
    private static let entryCountMax = 1024

    private let store: DocumentStore
    private let collection: Collection
    private let index: VectorIndex
    private let partitions: IVFPartitions
    private let reader: Reader
    private var writer: IVFBlockWriter
    private let batch = WriteBatch(reserve: 64 << 10)

    init(
        _ store: DocumentStore, _ collection: Collection, _ index: VectorIndex, _ partitions: IVFPartitions
    ) throws(DocumentError) {
        self.store = store
        self.collection = collection
        self.index = index
        self.partitions = partitions
        reader = store.engine.makeReader()
        writer = IVFBlockWriter(try partitions.centroids(reader))
        reader.release()
    }

    /// The estimated memory of a fold: the delta entries in doubling buffers, and one block in both
    /// the writer and the batch.
    static func byteCount(entryCount: Int, _ table: CentroidTable) -> Int {
        2 * entryCount * (table.codeByteCount + 128) + 2 * IVFBlockWriter.byteCountMax
    }

    /// Folds a partition's delta entries, or only the first if there are very many. Returns how
    /// many remain.
    func fold(_ partition: UInt32) throws(DocumentError) -> Int {
        // No engine memory stays pinned between folds.
        defer { reader.release() }
        let lsn = try store.engine.settledLSN()
        let content = try PartitionContent(partitions, store.engine.makeReader(), at: lsn)
        guard try content.read(from: partition), content.partition == partition, !content.newer.isEmpty else { return 0 }
        var bounds: [[UInt8]] = []
        try content.forEachBlock { bound, _ throws(DocumentError) in bounds.append(Array(bound)) }
        // Documents before the first block belong to a block with an empty bound.
        if bounds.first != [] { bounds.insert([], at: 0) }
        var (first, removedCount) = (0, 0)
        for (number, bound) in bounds.enumerated() {
            let next = number + 1 < bounds.count ? bounds[number + 1] : nil
            let end = next?.withUnsafeBytes { content.place(notBelow: $0) } ?? content.newer.count
            // Later entries wait for the next fold.
            let last = min(end, first + Self.entryCountMax)
            if first < last { removedCount += try fold(content, first..<last, into: bound, at: lsn) }
            first = end
        }
        return content.newer.count - removedCount
    }

    /// Folds entries into their block. The block was decoded before, so it is known to be valid.
    private func fold(
        _ content: PartitionContent, _ range: Range<Int>, into bound: [UInt8], at lsn: LSN
    ) throws(DocumentError) -> Int {
        batch.removeAll()
        let blockKey = IVFKey.block(from: bound, of: content.partition, partitions.id)
        try DocumentError.mapping { () throws(StorageError) in
            try blockKey.span.withUnsafeBytes { key throws(StorageError) in
                let stored = try reader.get(key, at: lsn)
                let block = stored.flatMap { IVFBlock($0.bytes, codeByteCount: content.codeByteCount) }
                merge(block, byteCount: stored?.bytes.count ?? 0, content, range, into: bound)
                if batch.count == 0, stored != nil { batch.delete(key: key) }
            }
        }
        return try commit(content, range)
    }

    /// Adds the merged block to `batch`, split if it has grown too large.
    private func merge(
        _ block: IVFBlock?, byteCount: Int, _ content: PartitionContent, _ range: Range<Int>, into bound: [UInt8]
    ) {
        let expected = byteCount + range.count * (content.codeByteCount + 32)
        let partCount = max(1, (expected + expected / 3) / IVFBlockWriter.byteCountMax)
        writer.byteCountMax = partCount == 1 ? .max : expected / partCount
        var bound = bound
        func finishPart(_ next: UnsafeRawBufferPointer?) {
            guard next == nil || writer.isFull, writer.count > 0 else { return }
            writer.put(as: IVFKey.block(from: bound, of: content.partition, partitions.id), to: batch)
            if let next { bound = Array(next) }
        }
        var place = 0
        func copy(below key: UnsafeRawBufferPointer?) {
            guard let block else { return }
            while place < block.count, key.map({ isBelow(block.key(at: place), $0) }) ?? true {
                finishPart(block.key(at: place))
                writer.add(from: block, at: place, isOutside: content.isOutside)
                place += 1
            }
        }
        for entry in content.newer[range] {
            let key = content.key(of: entry)
            copy(below: key)
            if let block, place < block.count, areEqual(block.key(at: place), key) { place += 1 }
            guard entry.isVector else { continue }
            finishPart(key)
            writer.add(key, entry.factors, content.code(of: entry))
        }
        copy(below: nil)
        finishPart(nil)
    }

    /// Commits the new blocks, and deletes the entries that are unchanged.
    private func commit(_ content: PartitionContent, _ range: Range<Int>) throws(DocumentError) -> Int {
        let hashes: [UInt64] = content.newer[range].map { entry in
            (collection.keySpace.lower + content.key(of: entry)).withUnsafeBytes { DocumentWorker.hash($0) }
        }
        return try store.engine.latches.withLatches(hashes) { () throws(DocumentError) -> Int in
            guard index.isKept(partitions, in: collection) else { return 0 }
            var count = 0
            try DocumentError.mapping { () throws(StorageError) in
                for entry in content.newer[range] {
                    try IVFKey.withEntry(of: content.key(of: entry), in: content.partition, partitions.id) {
                        key throws(StorageError) in
                        guard try reader.get(key, at: .max)?.lsn == entry.lsn else { return }
                        batch.delete(key: key)
                        count += 1
                    }
                }
                if batch.count > 0 { _ = try store.engine.commit(batch, durability: .os) }
            }
            return count
        }
    }
}

extension VectorIndex {
    /// Whether writers maintain these partitions. Stable while the caller holds any latch.
    func isKept(_ partitions: IVFPartitions, in collection: Collection) -> Bool {
        !collection.isDropped && maintained.contains { $0.id == partitions.id }
            && collection.vectorIndexes.contains { $0 === self }
    }
}
