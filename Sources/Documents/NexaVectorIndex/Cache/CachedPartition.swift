import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem

/// One partition in memory, as parallel arrays in a single allocation that is charged to a share of
/// the block cache. Rows are appended and never moved; each has the LSNs at which it is visible
/// (MVCC), so writes update it in place and searches at older snapshots still read it.
struct CachedPartition: ~Copyable {
    /// What all partitions of one index share.
    struct Format {
        let kind: nexa_code_kind
        let dimensions: Int
        /// 0 in the partition `outside`.
        let codeByteCount: Int
        let hasSketches: Bool
        let centroid: UnsafePointer<Int8>?
        let mean: UnsafePointer<Int8>
        let scale: Float

        init(_ table: CentroidTable, place: Int) {
            let isOutside: Bool = place == table.partitionCount
            (kind, dimensions, mean, scale) = (table.codeKind, table.codeDimensions, table.mean, table.scale)
            codeByteCount = isOutside ? 0 : table.codeByteCount
            hasSketches = !isOutside && table.hasSketches
            centroid = isOutside ? nil : table.centroid(at: place)
        }
    }

    struct Row {
        /// The row is visible at `born..<died`.
        var born: LSN
        var died: LSN
        fileprivate var keyStart: UInt32
        fileprivate var keyEnd: UInt32
    }

    /// Larger partitions are read from the store: a write costs time linear in the size.
    static let byteCountMax: Int = 2 * IVFBlockWriter.byteCountMax

    private(set) var count: Int = 0
    /// All rows are visible from this LSN on, so that a search need not read them.
    private var visibleFrom: LSN = 0
    /// A multiple of the run length of packed codes.
    let capacity: Int
    /// The start of the allocation.
    let sketches: UnsafeMutablePointer<UInt8>
    /// `FilterKeys.hash` of each key.
    let hashes: UnsafeMutablePointer<UInt32>
    let a: UnsafeMutablePointer<Float>
    let b: UnsafeMutablePointer<Float>
    /// Packed as a block of `capacity` codes.
    let codes: UnsafeMutablePointer<UInt8>
    let rows: UnsafeMutablePointer<Row>
    private let keys: UnsafeMutableRawPointer
    private var keyByteCount: Int = 0
    private let keyCapacity: Int
    private let byteCount: Int
    private let share: CacheShare
    /// Nil: the memory is from the heap.
    private let slab: PartitionSlabs.Slab?

    /// An empty partition with room for so many rows and key bytes; nil if that is too large or the
    /// share is full.
    init?(_ format: Format, rowCount: Int, keyByteCount: Int, _ share: CacheShare, _ slabs: PartitionSlabs? = nil) {
        let run: Int = format.kind == NEXA_CODE_BINARY ? 32 : Int(NEXA_SKETCH_RUN)
        let capacity: Int = (max(1, rowCount) + run - 1) / run * run
        let sketchByteCount: Int = format.hasSketches ? nexa_sketch_byte_count(format.dimensions, capacity) : 0
        let keysStart: Int = sketchByteCount + capacity * (12 + format.codeByteCount + MemoryLayout<Row>.stride)
        let keyCapacity: Int = (keyByteCount + 16) * capacity / max(1, rowCount)
        let byteCount: Int = keysStart + keyCapacity
        let placed: (memory: UnsafeMutableRawPointer, slab: PartitionSlabs.Slab)? = slabs?.allocate(byteCount)
        guard placed != nil || (byteCount <= Self.byteCountMax && share.reserve(byteCount)) else { return nil }
        (self.capacity, self.keyCapacity, self.share, self.byteCount, slab) = (
            capacity, keyCapacity, share, byteCount, placed?.slab
        )
        let memory: UnsafeMutableRawPointer = placed?.memory ?? .allocate(byteCount: byteCount, alignment: 64)
        // Kernels read whole runs.
        memory.initializeMemory(as: UInt8.self, repeating: 0, count: keysStart)
        sketches = memory.assumingMemoryBound(to: UInt8.self)
        hashes = (memory + sketchByteCount).bindMemory(to: UInt32.self, capacity: capacity)
        a = UnsafeMutableRawPointer(hashes + capacity).bindMemory(to: Float.self, capacity: 2 * capacity)
        b = a + capacity
        codes = UnsafeMutableRawPointer(b + capacity).assumingMemoryBound(to: UInt8.self)
        rows = UnsafeMutableRawPointer(codes + capacity * format.codeByteCount).bindMemory(to: Row.self, capacity: capacity)
        keys = memory + keysStart
    }

    deinit {
        guard slab == nil else { return }
        sketches.deallocate()
        share.release(byteCount)
    }

    @inline(__always)
    func key(at place: Int) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: keys + Int(rows[place].keyStart), count: Int(rows[place].keyEnd - rows[place].keyStart))
    }

    /// Prefetches a row and, if the keys are of about one length, its key.
    @inline(__always)
    func expectKey(at place: Int) {
        nexa_codes_prefetch(rows + place, 1)
        nexa_codes_prefetch(keys + place &* keyByteCount / count, 1)
    }

    @inline(__always)
    func isVisible(_ place: Int, at lsn: LSN) -> Bool {
        lsn >= visibleFrom || (rows[place].born <= lsn && lsn < rows[place].died)
    }

    /// Ends a row's visibility.
    mutating func remove(_ place: Int, at lsn: LSN) { (rows[place].died, visibleFrom) = (lsn, .max) }

    func hasRoom(for key: UnsafeRawBufferPointer) -> Bool { count < capacity && keyByteCount + key.count <= keyCapacity }

    /// Requires `hasRoom`. `code` is not read in the partition `outside`.
    mutating func append(
        _ key: UnsafeRawBufferPointer, _ factors: nexa_code_factors, _ code: UnsafeRawPointer?, born: LSN, died: LSN = .max,
        _ format: Format
    ) {
        precondition(hasRoom(for: key))
        let start: Int = keyByteCount
        (keys + start).copyMemory(from: key.baseAddress!, byteCount: key.count)
        rows[count] = Row(born: born, died: died, keyStart: UInt32(start), keyEnd: UInt32(start + key.count))
        visibleFrom = max(visibleFrom, died == .max ? born : .max)
        (hashes[count], a[count], b[count]) = (FilterKeys.hash(key), factors.a, factors.b)
        if format.codeByteCount > 0, let code: UnsafePointer<UInt8> = code?.assumingMemoryBound(to: UInt8.self) {
            nexa_code_put(format.kind, format.dimensions, code, codes, capacity, count)
            if format.hasSketches {
                nexa_sketch_put(code, factors, format.centroid, format.mean, format.scale, format.dimensions, sketches, count)
            }
        }
        (count, keyByteCount) = (count + 1, start + key.count)
    }

    /// The newest row of a document.
    func lastPlace(of key: UnsafeRawBufferPointer) -> Int? {
        let hash: UInt32 = FilterKeys.hash(key)
        return (0..<count).last { hashes[$0] == hash && areEqual(self.key(at: $0), key) }
    }

    /// A copy without the rows that died before `lsn`, with room for `key` and a quarter more rows.
    /// Raises `validFrom` to the first LSN at which the copy is complete.
    func compacted(before lsn: LSN, for key: UnsafeRawBufferPointer, _ format: Format, validFrom: inout LSN) -> CachedPartition? {
        var (rowCount, keyByteCount): (Int, Int) = (1, key.count)
        for place in 0..<count where rows[place].died >= lsn {
            rowCount += 1
            keyByteCount += self.key(at: place).count
        }
        guard var copy = CachedPartition(format, rowCount: rowCount * 5 / 4, keyByteCount: keyByteCount * 5 / 4, share) else {
            return nil
        }
        withUnsafeTemporaryAllocation(of: UInt8.self, capacity: max(1, format.codeByteCount)) { code in
            for place in 0..<count {
                let row: Row = rows[place]
                guard row.died >= lsn else {
                    validFrom = max(validFrom, row.died)
                    continue
                }
                if format.codeByteCount > 0 {
                    nexa_code_unpack(format.kind, format.dimensions, codes, capacity, place, code.baseAddress)
                }
                let factors: nexa_code_factors = nexa_code_factors(a: a[place], b: b[place])
                copy.append(self.key(at: place), factors, code.baseAddress, born: row.born, died: row.died, format)
            }
        }
        return copy
    }
}

extension CentroidTable {
    /// Whether searches test a sketch before a vector's code.
    var hasSketches: Bool { codeKind == NEXA_CODE_INT4 && codeDimensions <= Int(NEXA_SKETCH_DIMENSIONS_MAX) }
}
