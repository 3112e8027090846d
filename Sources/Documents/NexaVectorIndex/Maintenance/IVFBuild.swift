import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

/// Populates new partitions from all documents, online.
///
///     collection scan ──► staging entries, which the engine sorts by partition ──► blocks
///
/// The build can ignore concurrent writes: every write after the record that created the partitions
/// adds delta entries, which override the blocks. Each commit checkpoints the build's progress, so
/// it resumes after a restart or on a new leader. Confined to one thread.
final class IVFBuild {
    private static let batchByteCountMax = 1 << 20
    /// The batch, which may exceed its limit by one block, plus the block being written.
    static let byteCountMax: Int = 2 * (batchByteCountMax + IVFBlockWriter.byteCountMax)
    /// See `IndexBuild`.
    private static let iteratorDocumentCountMax = 1 << 16

    /// Checkpoint keys in the staging space: the last document staged and, once the scan has ended,
    /// the first partition without blocks.
    private static let scanned: UInt8 = 4
    private static let packed: UInt8 = 5

    let partitions: IVFPartitions
    /// Documents scanned since this build started or resumed.
    private(set) var documentCount = 0
    private let store: DocumentStore
    private let collection: Collection
    private let index: VectorIndex
    private let table: CentroidTable
    private let reader: Reader
    private let batch = WriteBatch(reserve: 64 << 10)
    private let vector = IndexedVector()
    /// The scan of the collection, or of the staging entries.
    private var entries: EngineIterator?
    private var iteratorDocumentCount = 0
    private var position: [UInt8]?
    private var isMass = false
    private var partition: UInt32?
    private var writer: IVFBlockWriter
    private var bound: [UInt8] = []

    /// Resumes from an earlier build's checkpoint.
    init(
        _ store: DocumentStore, _ collection: Collection, _ index: VectorIndex, _ partitions: IVFPartitions
    ) throws(DocumentError) {
        self.store = store
        self.collection = collection
        self.index = index
        self.partitions = partitions
        reader = store.engine.makeReader()
        table = try partitions.centroids(reader)
        writer = IVFBlockWriter(table)
        position = try note(Self.scanned)
        if let next = try note(Self.packed) { partition = next.withUnsafeBytes { CatalogRecord.id($0) } }
    }

    /// Runs one step. Returns true once all vectors are in blocks or the partitions are dropped.
    func step() throws(DocumentError) -> Bool {
        guard index.isKept(partitions, in: collection) else { return true }
        if let partition { return try pack(from: partition) }
        return try scan()
    }

    // MARK: Scan

    private func scan() throws(DocumentError) -> Bool {
        batch.removeAll()
        let documents = try openDocuments()
        var (count, byteCount): (Int, Int) = (0, 0)
        while documents.isValid, count < store.vectorOptions.stepDocumentCount, batch.byteCount < Self.batchByteCountMax {
            if byteCount > 4 * VectorScan.stepByteCountMax { break }
            byteCount += documents.value.count
            let key = DocumentWorker.documentKey(documents.key)
            guard let document = DocumentView(key: key, value: documents.value, lsn: documents.lsn) else {
                throw QueryCursor.damage(key)
            }
            vector.gather(index.definition.path.find(in: document.bytes) ?? .none, index.definition)
            if let partition = vector.partition(in: table) {
                IVFEntry.put(vector.prepared, table, of: key, in: partition, partitions.stagingID, to: batch)
            }
            position = Array(key)
            count += 1
            try next(documents)
        }
        documentCount += count
        iteratorDocumentCount += count
        if let position { put(Self.scanned, position) }
        if !documents.isValid {
            put(Self.packed, CatalogRecord.bytes(of: 0))
            partition = 0
        }
        if !isMass, documentCount >= 1 << 14 {
            isMass = true
            try DocumentError.mapping { () throws(StorageError) in try store.engine.beginMemTable() }
        }
        try commit()
        if partition != nil { entries = nil }
        return false
    }

    private func openDocuments() throws(DocumentError) -> EngineIterator {
        if let entries, iteratorDocumentCount < Self.iteratorDocumentCountMax { return entries }
        let space = collection.keySpace
        iteratorDocumentCount = 0
        return try open(position.map { space.lower + $0 + [0] } ?? space.lower, space.upper)
    }

    // MARK: Blocks

    private func pack(from first: UInt32) throws(DocumentError) -> Bool {
        batch.removeAll()
        let staged: EngineIterator
        if let entries { staged = entries } else { staged = try openStaged(from: first) }
        while staged.isValid, batch.byteCount < Self.batchByteCountMax {
            guard let partition = IVFKey.partition(of: staged.key), case .entry(let key) = IVFKey.part(staged.key),
                let entry = IVFEntry(
                    staged.value, codeByteCount: partition == CentroidTable.outside ? 0 : table.codeByteCount),
                case .vector(let factors, let code) = entry
            else { throw DocumentError(.corruption, "A staged entry of a vector index cannot be read; run `nexadb check`") }
            if partition != self.partition { finishPartition(partition) }
            if writer.isFull { finishBlock(next: Array(key)) }
            writer.add(key, factors, partition == CentroidTable.outside ? nil : code)
            try next(staged)
        }
        if !staged.isValid { finishBlock(next: []) }
        // After a restart, a partly packed partition is repacked into the same blocks.
        put(Self.packed, CatalogRecord.bytes(of: partition ?? 0))
        try commit()
        return !staged.isValid
    }

    private func openStaged(from first: UInt32) throws(DocumentError) -> EngineIterator {
        writer.removeAll()
        bound = []
        return try open(IVFKey.prefix(of: first, partitions.stagingID), IVFKey.bounds(of: partitions.stagingID).upper)
    }

    private func finishPartition(_ next: UInt32) {
        finishBlock(next: [])
        partition = next
    }

    private func finishBlock(next: [UInt8]) {
        if writer.count > 0, let partition { writer.put(as: IVFKey.block(from: bound, of: partition, partitions.id), to: batch) }
        bound = next
    }

    // MARK: Parts

    private func open(_ lower: [UInt8], _ upper: [UInt8]) throws(DocumentError) -> EngineIterator {
        let lsn = try store.engine.settledLSN()
        let opened = reader.makeIterator(lowerBound: lower, upperBound: upper, at: lsn, fillCache: false)
        reader.release()
        try DocumentError.mapping { () throws(StorageError) in try opened.seekToFirst() }
        entries = opened
        return opened
    }

    private func next(_ entries: EngineIterator) throws(DocumentError) {
        try DocumentError.mapping { () throws(StorageError) in try entries.next() }
    }

    /// Commits under a latch, so that nothing is written after a drop. Records are not synced
    /// individually; see `IndexBuild`.
    private func commit() throws(DocumentError) {
        try store.engine.latches.withLatches([0]) { () throws(DocumentError) in
            guard index.isKept(partitions, in: collection) else { return }
            try DocumentError.mapping { () throws(StorageError) in _ = try store.engine.commit(batch, durability: .os) }
        }
    }

    private func noteKey(_ kind: UInt8) -> [UInt8] { CatalogRecord.bytes(of: partitions.stagingID) + [0, kind] }

    private func put(_ kind: UInt8, _ content: [UInt8]) {
        let value = [DocumentFlags.replaced.rawValue] + content
        noteKey(kind).withUnsafeBytes { key in value.withUnsafeBytes { batch.put(key: key, value: $0) } }
    }

    private func note(_ kind: UInt8) throws(DocumentError) -> [UInt8]? {
        defer { reader.release() }
        return try DocumentError.mapping { () throws(StorageError) in
            try noteKey(kind).span.withUnsafeBytes { key throws(StorageError) -> [UInt8]? in
                try reader.get(key, at: .max).map { Array($0.bytes.dropFirst()) }
            }
        }
    }
}
