import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem

/// Selects the candidates among the vectors of one partition at a time. Confined to one thread.
///
/// A vector is a candidate if it passes three tests: its key is in `FilterKeys`, and the lower
/// bounds from its sketch and from its code are within the limit. The limit is fixed during a
/// partition, so the tests can run in whichever order is cheapest, with the same outcome. A cached
/// partition has hashes and sketches, which come first; a stored one has only codes, and the few
/// vectors that pass are sketched on the spot.
struct PartitionScanner: ~Copyable {
    /// The margin of a sketch's bound, in standard deviations, by `SearchEffort.level`.
    private static let sketchDeviations: [Float] = [1.25, 1.5, 2.25]

    private let table: CentroidTable
    private let kind: nexa_code_kind
    private let dimensions: Int
    private let hasSketches: Bool
    private let keys: FilterKeys?
    /// Whether so few keys pass that they are tested before the sketches.
    let areKeysFirst: Bool
    private let codeDeviation: Float
    private let sketchDeviation: Float
    /// One allocation for the two prepared queries, one run of sketches and one code.
    private let memory: AlignedBytes
    private let codeQuery: UnsafeMutableRawPointer
    private let sketchQuery: UnsafeMutableRawPointer
    private let sketch: UnsafeMutablePointer<UInt8>
    private let code: UnsafeMutablePointer<UInt8>
    /// Scratch arrays of `capacity` elements; `places` has twice as many.
    private var estimates: UnsafeMutablePointer<Float>
    private var bounds: UnsafeMutablePointer<Float>
    private var places: UnsafeMutablePointer<UInt32>
    private var capacity: Int = 256

    private var rotated: UnsafePointer<Float>?
    /// Nil in the partition `outside`.
    private var centroid: UnsafePointer<Int8>?
    /// Computed when first needed: most far partitions need at most one of them.
    private var centroidDistance: Float?
    private var isCodeQueryPrepared: Bool = false

    /// Vectors whose distances were estimated.
    private(set) var vectorCount: Int = 0

    init(_ table: CentroidTable, _ keys: FilterKeys?, keyShare: Double, _ effort: SearchEffort) {
        self.table = table
        self.keys = keys
        (kind, dimensions, hasSketches) = (table.codeKind, table.codeDimensions, table.hasSketches)
        areKeysFirst = keys != nil && (!hasSketches || keyShare < 0.04)
        codeDeviation = kind == NEXA_CODE_BINARY || effort.level == SearchEffort.thorough.level ? 2 : 1.5
        sketchDeviation = Self.sketchDeviations[effort.level]
        let sizes: (code: Int, sketch: Int) = (
            nexa_code_query_byte_count(kind, dimensions), nexa_sketch_query_byte_count(dimensions)
        )
        let runByteCount: Int = nexa_sketch_byte_count(dimensions, 1)
        memory = AlignedBytes(count: sizes.code + sizes.sketch + runByteCount + table.codeByteCount)
        codeQuery = memory.start
        sketchQuery = codeQuery + sizes.code
        sketch = (sketchQuery + sizes.sketch).initializeMemory(as: UInt8.self, repeating: 0, count: runByteCount)
        code = sketch + runByteCount
        (estimates, bounds, places) = Self.allocate(capacity)
    }

    deinit {
        memory.deallocate()
        estimates.deallocate()
    }

    private static func allocate(_ count: Int) -> (
        UnsafeMutablePointer<Float>, UnsafeMutablePointer<Float>, UnsafeMutablePointer<UInt32>
    ) {
        let floats: UnsafeMutablePointer<Float> = .allocate(capacity: 4 * count)
        return (
            floats, floats + count, UnsafeMutableRawPointer(floats + 2 * count).bindMemory(to: UInt32.self, capacity: 2 * count)
        )
    }

    @inline(__always)
    private mutating func reserve(_ count: Int) {
        guard count > capacity else { return }
        estimates.deallocate()
        capacity = 2 * count
        (estimates, bounds, places) = Self.allocate(capacity)
    }

    /// `rotated` must stay valid until the next call.
    mutating func begin(query rotated: UnsafePointer<Float>) {
        self.rotated = rotated
        if hasSketches { nexa_sketch_query_prepare(rotated, table.mean, table.scale, dimensions, sketchQuery) }
    }

    /// `place` is `partitionCount` for the partition `outside`. It has no codes, so all its
    /// documents are candidates.
    @inline(__always)
    mutating func begin(partition place: Int) {
        centroid = place < table.partitionCount ? table.centroid(at: place) : nil
        (centroidDistance, isCodeQueryPrepared) = (nil, false)
    }

    /// Prefetches the centroid of the partition that comes next.
    @inline(__always)
    func expect(partition place: Int) { nexa_codes_prefetch(table.centroid(at: place), min(dimensions, 1_024)) }

    // MARK: Partitions

    /// `ahead`: where the next partition's scan will start to read.
    mutating func scan(
        _ partition: borrowing CachedPartition, at lsn: LSN, ahead: UnsafeRawPointer?, _ candidates: inout PartitionCandidates
    ) {
        reserve(partition.capacity)
        let limit: Float = candidates.limit
        let isSketched: Bool = !areKeysFirst && needsSketch(limit)
        var count: Int = 0
        if isSketched {
            vectorCount += partition.count
            nexa_sketch_bounds(sketchQuery, distance(), sketchDeviation, partition.sketches, partition.count, ahead, bounds)
            count = nexa_codes_select(bounds, partition.count, limit, places)
            if let keys { count = keys.retain(places, count, partition.hashes) }
        } else if let keys {
            // The factors follow the hashes.
            if let ahead { nexa_codes_prefetch(ahead, 12 * partition.capacity) }
            count = keys.select(partition.hashes, partition.count, into: places)
            vectorCount += count
        } else {
            // Binary codes are packed in runs as wide as the capacity has them.
            let width: Int = kind == NEXA_CODE_BINARY ? partition.capacity : partition.count
            vectorCount += partition.count
            // The factors, and the codes that precede the kernel's own prefetches.
            nexa_codes_prefetch(partition.a, 8 * partition.capacity + 2 << 10)
            estimate(partition.codes, partition.a, partition.b, width)
            if hasSketches, let ahead { nexa_codes_prefetch(ahead, 4 << 10) }
            for place in 0..<partition.count where bounds[place] <= limit && partition.isVisible(place, at: lsn) {
                candidates.note(bound: bounds[place], estimate: estimates[place])
                (places[count], bounds[count]) = (UInt32(place), bounds[place])
                count += 1
            }
            return keep(count, of: partition, &candidates)
        }
        let codeByteCount: Int = table.codeByteCount
        for number in 0..<count where centroid != nil {
            let place = Int(places[number])
            nexa_codes_prefetch(partition.codes + place * codeByteCount, min(codeByteCount, 512))
            nexa_codes_prefetch(partition.a + place, 1)
            nexa_codes_prefetch(partition.b + place, 1)
        }
        var passedCount: Int = 0
        for number in 0..<count {
            let place = Int(places[number])
            let code: UnsafePointer<UInt8> = code(at: place, of: partition.codes, count: partition.capacity)
            estimate(code, partition.a + place, partition.b + place, 1, to: passedCount)
            guard bounds[passedCount] <= limit, partition.isVisible(place, at: lsn),
                isSketched || passesSketch(code, nexa_code_factors(a: partition.a[place], b: partition.b[place]), limit)
            else { continue }
            partition.expectKey(at: place)
            candidates.note(bound: bounds[passedCount], estimate: estimates[passedCount])
            places[passedCount] = UInt32(place)
            passedCount += 1
        }
        if passedCount > 0 { keep(passedCount, of: partition, &candidates) }
    }

    /// Keeps those of the first `count` of `places` and `bounds`, all noted, that are within the
    /// cutoff. Most of a near partition is not, and its keys are never read.
    private func keep(_ count: Int, of partition: borrowing CachedPartition, _ candidates: inout PartitionCandidates) {
        candidates.tighten()
        let kept: UnsafeMutablePointer<UInt32> = places + capacity
        let keptCount: Int = nexa_codes_select(bounds, count, candidates.cutoff, kept)
        for number in 0..<keptCount { partition.expectKey(at: Int(places[Int(kept[number])])) }
        for number in 0..<keptCount {
            let passed = Int(kept[number])
            candidates.keep(partition.key(at: Int(places[passed])), bound: bounds[passed])
        }
    }

    /// A stored block, without the vectors at the ascending indexes `replaced`. Returns false if it
    /// is corrupt.
    mutating func scan(_ block: IVFBlock, without replaced: ContiguousArray<Int>, _ candidates: inout PartitionCandidates) -> Bool
    {
        reserve(block.count)
        let limit: Float = candidates.limit
        vectorCount += block.count - replaced.count
        estimate(block.codes, block.a, block.b, block.count)
        // NaN is within no limit.
        for place in replaced { bounds[place] = .nan }
        for number in 0..<nexa_codes_select(bounds, block.count, limit, places) {
            let place = Int(places[number])
            let key: UnsafeRawBufferPointer = block.key(at: place)
            guard !key.isEmpty else { return false }
            guard keys?.contains(FilterKeys.hash(key)) ?? true,
                !needsSketch(limit)
                    || passesSketch(code(at: place, of: block.codes, count: block.count), block.factors(at: place), limit)
            else { continue }
            candidates.add(key, bound: bounds[place], estimate: estimates[place])
        }
        return true
    }

    /// A stored delta entry.
    mutating func scan(
        _ key: UnsafeRawBufferPointer, _ factors: nexa_code_factors, _ code: UnsafeRawPointer,
        _ candidates: inout PartitionCandidates
    ) {
        guard keys?.contains(FilterKeys.hash(key)) ?? true else { return }
        vectorCount += 1
        let bytes: UnsafePointer<UInt8> = code.assumingMemoryBound(to: UInt8.self)
        var (a, b): (Float, Float) = (factors.a, factors.b)
        estimate(bytes, &a, &b, 1)
        guard bounds[0] <= candidates.limit, passesSketch(bytes, factors, candidates.limit) else { return }
        candidates.add(key, bound: bounds[0], estimate: estimates[0])
    }

    // MARK: Bounds

    @inline(__always)
    private func needsSketch(_ limit: Float) -> Bool { hasSketches && centroid != nil && limit < .infinity }

    private mutating func passesSketch(_ code: UnsafePointer<UInt8>, _ factors: nexa_code_factors, _ limit: Float) -> Bool {
        guard needsSketch(limit) else { return true }
        nexa_sketch_put(code, factors, centroid, table.mean, table.scale, dimensions, sketch, 0)
        let distance: Float = distance()
        return withUnsafeTemporaryAllocation(of: Float.self, capacity: Int(NEXA_SKETCH_RUN)) { bounds in
            nexa_sketch_bounds(sketchQuery, distance, sketchDeviation, sketch, 1, nil, bounds.baseAddress)
            return bounds[0] <= limit
        }
    }

    @inline(__always)
    private mutating func distance() -> Float {
        if let centroidDistance { return centroidDistance }
        let distance: Float = nexa_codes_centroid_distance(rotated, centroid, table.scale, dimensions)
        centroidDistance = distance
        return distance
    }

    /// One code of a packed block; valid until the next call.
    @inline(__always)
    private func code(at place: Int, of packed: UnsafePointer<UInt8>, count: Int) -> UnsafePointer<UInt8> {
        guard centroid != nil else { return packed }
        guard kind == NEXA_CODE_BINARY else { return packed + place * table.codeByteCount }
        nexa_code_unpack(kind, dimensions, packed, count, place, code)
        return UnsafePointer(code)
    }

    /// Fills `count` elements of `estimates` and `bounds`, from `first` on.
    @inline(__always)
    private mutating func estimate(
        _ codes: UnsafePointer<UInt8>, _ a: UnsafePointer<Float>, _ b: UnsafePointer<Float>, _ count: Int, to first: Int = 0
    ) {
        let (estimates, bounds): (UnsafeMutablePointer<Float>, UnsafeMutablePointer<Float>) = (estimates + first, bounds + first)
        guard let centroid else {
            estimates.update(repeating: -.infinity, count: count)
            return bounds.update(repeating: -.infinity, count: count)
        }
        if !isCodeQueryPrepared { nexa_code_query_prepare(kind, rotated, centroid, table.scale, dimensions, codeQuery) }
        isCodeQueryPrepared = true
        nexa_code_estimate(kind, codeQuery, codes, a, b, count, estimates)
        if count == 1 { bounds[0] = estimates[0] } else { bounds.update(from: estimates, count: count) }
        nexa_code_lower_bounds(kind, codeQuery, a, b, count, codeDeviation, bounds)
    }
}
