import CSupport
import NexaStorage
import NexaWire

/// Reads the clusters of a vector index one after the other, and estimates how far their vectors are from one query. Confined to one
/// thread.
///
/// One iterator seeks from cluster to cluster; codes are compared where they lie in the block. Nothing is allocated for a cluster.
final class ClusterReader {
    private let table: CentroidTable
    private let id: UInt32
    private let lsn: LSN
    private let reader: Reader
    /// Only these documents are candidates; nil: all.
    private let keys: FilterKeys?
    private let bounds: (lower: [UInt8], upper: [UInt8])
    private var iterator: EngineIterator?
    private let query: UnsafeMutableRawPointer
    private var distances: UnsafeMutableBufferPointer<Float>
    /// Keys of the newer entries of a cluster: what its blocks say of these documents no longer counts.
    private var newerKeys = ByteArena(capacity: 1 << 10)
    private var newerEnds: ContiguousArray<Int> = []

    /// Vectors whose distances were estimated, or that have no codes.
    private(set) var vectorCount = 0
    private(set) var clusterCount = 0

    init(_ table: CentroidTable, _ id: UInt32, _ reader: Reader, at lsn: LSN, among keys: FilterKeys?) {
        self.keys = keys
        self.table = table
        self.id = id
        self.reader = reader
        self.lsn = lsn
        bounds = ClusterKey.bounds(of: id)
        query = .allocate(
            byteCount: nexa_code_query_byte_count(table.codeKind, table.codeDimensions), alignment: 64)
        distances = .allocate(capacity: 512)
    }

    deinit {
        query.deallocate()
        distances.deallocate()
    }

    /// Releases the engine's memory between two steps.
    func park() {
        iterator = nil
        reader.release()
    }

    /// Adds the vectors of a cluster that are near enough to `candidates`. `rotated` is the query; nil: `cluster` is `outside`, which
    /// has no codes, so that all its documents are candidates, however near the others are. Answers how many bytes were read.
    func read(
        _ cluster: UInt32, _ rotated: UnsafePointer<Float>?, _ candidates: inout ClusterCandidates
    ) throws(DocumentError) -> Int {
        clusterCount += 1
        newerKeys.removeAll()
        newerEnds.removeAll(keepingCapacity: true)
        if let rotated {
            nexa_code_query_prepare(
                table.codeKind, rotated, table.centroid(cluster), table.scale, table.codeDimensions, query)
        }
        let codeByteCount = rotated == nil ? 0 : table.codeByteCount
        let entries = iterator ?? reader.makeIterator(lowerBound: bounds.lower, upperBound: bounds.upper, at: lsn)
        iterator = entries
        var byteCount = 0
        // Behind a cluster the iterator is at the first key of the next one.
        if !entries.isValid || ClusterKey.cluster(of: entries.key) != cluster { try seek(entries, to: cluster) }
        while entries.isValid {
            let (key, value) = (entries.key, entries.value)
            guard ClusterKey.cluster(of: key) == cluster else { break }
            byteCount += value.count
            switch ClusterKey.part(key) {
            case .entry(let documentKey):
                guard let entry = ClusterEntry(value, codeByteCount: codeByteCount) else { throw damage(cluster) }
                _ = newerKeys.append(documentKey)
                newerEnds.append(newerKeys.byteCount)
                if case .vector(let factors, let code) = entry { take(documentKey, factors, code, &candidates, codeByteCount) }
            case .block:
                guard let block = ClusterBlock(value, codeByteCount: codeByteCount) else { throw damage(cluster) }
                try take(block, cluster, &candidates, codeByteCount)
            case nil: throw damage(cluster)
            }
            do throws(StorageError) { try entries.next() } catch { throw DocumentError(error) }
        }
        return byteCount
    }

    private func seek(_ entries: EngineIterator, to cluster: UInt32) throws(DocumentError) {
        do throws(StorageError) {
            try withUnsafeTemporaryAllocation(byteCount: ClusterKey.prefixByteCount, alignment: 8) {
                prefix throws(StorageError) in
                ClusterKey.writePrefix(of: cluster, id, to: prefix.baseAddress!)
                try entries.seek(to: UnsafeRawBufferPointer(prefix))
            }
        } catch { throw DocumentError(error) }
    }

    /// A newer entry.
    private func take(
        _ documentKey: UnsafeRawBufferPointer, _ factors: nexa_code_factors, _ code: UnsafeRawPointer,
        _ candidates: inout ClusterCandidates, _ codeByteCount: Int
    ) {
        vectorCount += 1
        if let keys, !keys.mayContain(documentKey) { return }
        guard codeByteCount > 0 else { return candidates.add(documentKey, distance: -.infinity, deviation: 0) }
        var (a, b) = (factors.a, factors.b)
        nexa_code_estimate(
            table.codeKind, query, code.assumingMemoryBound(to: UInt8.self), &a, &b, 1, distances.baseAddress!)
        guard distances[0] < candidates.distanceMax else { return }
        candidates.add(
            documentKey, distance: distances[0], deviation: nexa_code_deviation(table.codeKind, query, factors.a, factors.b))
    }

    private func take(
        _ block: ClusterBlock, _ cluster: UInt32, _ candidates: inout ClusterCandidates, _ codeByteCount: Int
    ) throws(DocumentError) {
        vectorCount += block.count
        if distances.count < block.count {
            distances.deallocate()
            distances = .allocate(capacity: block.count)
        }
        if codeByteCount > 0 {
            nexa_code_estimate(
                table.codeKind, query, block.codes, block.a, block.b, block.count, distances.baseAddress!)
        } else {
            distances.update(repeating: -.infinity)
        }
        // What is not a number is no candidate, as it is not below any limit.
        var start = 0
        for end in newerEnds {
            if let place = block.place(of: newerKeys.bytes(at: start, count: end - start)) { distances[place] = .nan }
            start = end
        }
        let keys = keys
        var next = 0
        while true {
            let place = nexa_codes_first_below(distances.baseAddress!, next, block.count, candidates.distanceMax)
            if place == block.count { return }
            next = place + 1
            let key = block.key(at: place)
            guard !key.isEmpty else { throw damage(cluster) }
            if let keys, !keys.mayContain(key) { continue }
            var deviation: Float = 0
            if codeByteCount > 0 {
                let factors = block.factors(at: place)
                deviation = nexa_code_deviation(table.codeKind, query, factors.a, factors.b)
            }
            candidates.add(key, distance: distances[place], deviation: deviation)
        }
    }

    private func damage(_ cluster: UInt32) -> DocumentError {
        DocumentError(.corruption, "Cluster \(cluster) of a vector index is damaged; run `nexadb check`")
    }
}
