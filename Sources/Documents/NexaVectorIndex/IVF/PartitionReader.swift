import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// Passes partitions of an IVF index to a `PartitionScanner`: from the `PartitionCache`, or from
/// the store, where one iterator seeks between them and codes are compared in place. Confined to
/// one thread.
final class PartitionReader {
    var scanner: PartitionScanner
    private(set) var partitionCount: Int = 0

    private let table: CentroidTable
    private let id: UInt32
    private let lsn: LSN
    private let reader: Reader
    private let cache: PartitionCache?
    private var iterator: EngineIterator?
    /// The keys of a partition's delta entries, which supersede these documents in its blocks.
    private var newerKeys = ByteArena(capacity: 256)
    private var newerEnds: ContiguousArray<Int> = []
    /// The indexes of the superseded vectors in one block.
    private var replaced: ContiguousArray<Int> = []
    /// The copy of the partition that is being built for the cache.
    private var copy: IVFBlockWriter?

    init(
        _ found: VectorSearchPlan.FoundIndex, _ reader: Reader, at lsn: LSN, _ cache: PartitionCache?,
        _ scanner: consuming PartitionScanner
    ) {
        (table, id) = (found.table, found.partitions.id)
        self.reader = reader
        self.lsn = lsn
        self.cache = cache
        self.scanner = scanner
    }

    /// Releases the engine's memory between two steps.
    func park() {
        iterator = nil
        reader.release()
    }

    /// Prefetches what `read` needs for its `next` partition.
    @inline(__always)
    func expect(_ place: Int) { cache?.expect(place) }

    /// Adds the candidates of the partition at an index, and returns the bytes read. `next` is the
    /// partition to prefetch.
    func read(_ place: Int, next: Int?, _ candidates: inout PartitionCandidates) throws(DocumentError) -> Int {
        partitionCount += 1
        scanner.begin(partition: place)
        if let next { scanner.expect(partition: next) }
        var byteCount: Int = 0
        let ahead: UnsafeRawPointer? = next.flatMap { cache?.address(at: $0, ofHashes: scanner.areKeysFirst) }
        let isCached: Bool? = cache?.withPartition(at: place, lsn: lsn) { partition in
            scanner.scan(partition, at: lsn, ahead: ahead, &candidates)
            byteCount = partition.count * table.codeByteCount / 4
        }
        if isCached != true { byteCount = try readStored(place, &candidates) }
        try candidates.endPartition()
        return byteCount
    }

    private func readStored(_ place: Int, _ candidates: inout PartitionCandidates) throws(DocumentError) -> Int {
        newerKeys.removeAll()
        newerEnds.removeAll(keepingCapacity: true)
        let isOutside: Bool = place == table.partitionCount
        let partition: UInt32 = isOutside ? CentroidTable.outside : table.partition(at: place)
        let codeByteCount: Int = isOutside ? 0 : table.codeByteCount
        let entries: EngineIterator = try open(at: partition)
        var isCopied: Bool = cache?.wants(place, at: lsn) ?? false
        if isCopied, copy == nil { copy = IVFBlockWriter(table) }
        copy?.removeAll()
        var byteCount: Int = 0
        while entries.isValid, IVFKey.partition(of: entries.key) == partition {
            let value: UnsafeRawBufferPointer = entries.value
            byteCount += value.count
            // A partition of several blocks is too large for the cache.
            if byteCount >= IVFBlockWriter.byteCountMax {
                isCopied = false
                try candidates.context.check()
            }
            switch IVFKey.part(entries.key) {
            case .entry(let documentKey):
                guard let entry = IVFEntry(value, codeByteCount: codeByteCount) else { throw damage(partition) }
                _ = newerKeys.append(documentKey)
                newerEnds.append(newerKeys.byteCount)
                guard case .vector(let factors, let code) = entry else { break }
                if isCopied { copy?.add(documentKey, factors, isOutside ? nil : code) }
                scanner.scan(documentKey, factors, code, &candidates)
            case .block:
                guard let block = IVFBlock(value, codeByteCount: codeByteCount) else { throw damage(partition) }
                findReplaced(in: block)
                guard scanner.scan(block, without: replaced, &candidates) else { throw damage(partition) }
                if isCopied { try copy(block, partition) }
            case nil: throw damage(partition)
            }
            try candidates.reserve()
            do throws(StorageError) { try entries.next() } catch { throw DocumentError(error) }
        }
        if isCopied, let writer = copy.take() {
            cache?.keep(writer, at: place, lsn: lsn)
            copy = consume writer
        }
        return byteCount
    }

    /// Returns the iterator, positioned at or after the partition's first key.
    private func open(at partition: UInt32) throws(DocumentError) -> EngineIterator {
        if iterator == nil {
            let (lower, upper): ([UInt8], [UInt8]) = IVFKey.bounds(of: id)
            iterator = reader.makeIterator(lowerBound: lower, upperBound: upper, at: lsn)
        }
        let entries: EngineIterator = iterator!
        // After a partition, the iterator is already at the first key of the next one.
        if entries.isValid, IVFKey.partition(of: entries.key) == partition { return entries }
        do throws(StorageError) {
            try withUnsafeTemporaryAllocation(byteCount: IVFKey.prefixByteCount, alignment: 8) { prefix throws(StorageError) in
                IVFKey.writePrefix(of: partition, id, to: prefix.baseAddress!)
                try entries.seek(to: UnsafeRawBufferPointer(prefix))
            }
        } catch { throw DocumentError(error) }
        return entries
    }

    /// Entries and block are both in key order, so `replaced` ascends.
    private func findReplaced(in block: IVFBlock) {
        replaced.removeAll(keepingCapacity: true)
        var start: Int = 0
        for end in newerEnds {
            if let place: Int = block.place(of: newerKeys.bytes(at: start, count: end - start)) { replaced.append(place) }
            start = end
        }
    }

    /// Adds the vectors that are not superseded to `copy`.
    private func copy(_ block: IVFBlock, _ partition: UInt32) throws(DocumentError) {
        var start: Int = 0
        for number in 0...replaced.count {
            let end: Int = number < replaced.count ? replaced[number] : block.count
            guard start <= end else { throw damage(partition) }
            for place in start..<end {
                guard !block.key(at: place).isEmpty else { throw damage(partition) }
                copy?.add(from: block, at: place, isOutside: partition == CentroidTable.outside)
            }
            start = end + 1
        }
    }

    private func damage(_ partition: UInt32) -> DocumentError {
        DocumentError(.corruption, "IVF list \(partition) of a vector index is damaged; run `nexadb check`")
    }
}
