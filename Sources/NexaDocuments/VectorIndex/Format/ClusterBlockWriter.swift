import CSupport
import NexaStorage

/// Puts vectors of one cluster together, in the order of their documents' keys, and writes them as a block. Reused from block to block;
/// confined to one thread.
struct ClusterBlockWriter: ~Copyable {
    /// A larger block is cut into several: one cluster may hold very many equal vectors.
    static let byteCountMax = 1 << 20

    var byteCountMax = ClusterBlockWriter.byteCountMax
    private let kind: nexa_code_kind
    private let dimensions: Int
    private let codeByteCount: Int
    private var factors: ContiguousArray<nexa_code_factors> = []
    private var codes = ByteArena(capacity: 64 << 10)
    private var keys = ByteArena(capacity: 16 << 10)
    private var ends: ContiguousArray<UInt32> = []
    private var packed: [UInt8] = []

    init(_ table: CentroidTable) {
        kind = table.codeKind
        dimensions = table.codeDimensions
        codeByteCount = table.codeByteCount
    }

    var count: Int { ends.count }

    var isFull: Bool { codes.byteCount + keys.byteCount + 12 * count >= byteCountMax }

    mutating func removeAll() {
        factors.removeAll(keepingCapacity: true)
        ends.removeAll(keepingCapacity: true)
        codes.removeAll(keeping: 2 * Self.byteCountMax)
        keys.removeAll(keeping: 2 * Self.byteCountMax)
    }

    /// Adds a vector with its code. In the cluster `outside` there is none.
    mutating func add(_ key: UnsafeRawBufferPointer, _ factors: nexa_code_factors, _ code: UnsafeRawPointer?) {
        if let code {
            self.factors.append(factors)
            _ = codes.append(UnsafeRawBufferPointer(start: code, count: codeByteCount))
        }
        _ = keys.append(key)
        ends.append(UInt32(keys.byteCount))
    }

    /// Adds a vector of another block.
    mutating func add(from block: ClusterBlock, at place: Int, isOutside: Bool) {
        if isOutside { return add(block.key(at: place), nexa_code_factors(a: 0, b: 0), nil) }
        withUnsafeTemporaryAllocation(byteCount: codeByteCount, alignment: 16) { code in
            let bytes = code.baseAddress!.assumingMemoryBound(to: UInt8.self)
            nexa_code_unpack(kind, dimensions, block.codes, block.count, place, bytes)
            add(block.key(at: place), block.factors(at: place), bytes)
        }
    }

    /// Writes the vectors as the block with this engine's key, and removes them from here.
    mutating func put(as blockKey: [UInt8], to batch: WriteBatch) {
        let hasCodes = !factors.isEmpty
        if hasCodes { pack() }
        let byteCount = ClusterBlock.headByteCount + count * (4 + (hasCodes ? 8 + codeByteCount : 0)) + keys.byteCount
        blockKey.withUnsafeBytes { blockKey in
            batch.put(key: blockKey, valueByteCount: byteCount) { target in write(to: target.baseAddress!, hasCodes: hasCodes) }
        }
        removeAll()
    }

    private mutating func pack() {
        let byteCount = count * codeByteCount
        if packed.count < byteCount { packed = [UInt8](repeating: 0, count: byteCount) }
        let source = codes.bytes(at: 0, count: byteCount).baseAddress!.assumingMemoryBound(to: UInt8.self)
        let (kind, dimensions, count) = (kind, dimensions, count)
        packed.withUnsafeMutableBufferPointer { nexa_code_pack(kind, dimensions, source, count, $0.baseAddress!) }
    }

    private func write(to target: UnsafeMutableRawPointer, hasCodes: Bool) {
        var target = target
        func write(_ number: UInt32) {
            target.storeBytes(of: number, as: UInt32.self)
            target += 4
        }
        target.storeBytes(of: DocumentFlags.replaced.rawValue, as: UInt8.self)
        target += 1
        write(UInt32(count).bigEndian)
        if hasCodes {
            for each in factors { write(each.a.bitPattern.littleEndian) }
            for each in factors { write(each.b.bitPattern.littleEndian) }
            packed.withUnsafeBytes { target.copyMemory(from: $0.baseAddress!, byteCount: count * codeByteCount) }
            target += count * codeByteCount
        }
        for end in ends { write(end.bigEndian) }
        target.copyMemory(from: keys.bytes(at: 0, count: keys.byteCount).baseAddress!, byteCount: keys.byteCount)
    }
}
