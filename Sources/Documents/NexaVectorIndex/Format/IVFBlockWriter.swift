import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage

/// Builds an `IVFBlock` from vectors of one partition, added in document key order. Reusable;
/// confined to one thread.
package struct IVFBlockWriter: ~Copyable {
    /// Larger blocks are split: any number of identical vectors can share a partition.
    package static let byteCountMax = 1 << 20

    package var byteCountMax = IVFBlockWriter.byteCountMax
    private let kind: nexa_code_kind
    private let dimensions: Int
    private let codeByteCount: Int
    private var factors: ContiguousArray<nexa_code_factors> = []
    private var codes = ByteArena()
    private var keys = ByteArena()
    private var ends: ContiguousArray<UInt32> = []

    package init(_ table: CentroidTable) { self.init(table.codeKind, dimensions: table.codeDimensions) }

    package init(_ kind: nexa_code_kind, dimensions: Int) {
        self.kind = kind
        self.dimensions = dimensions
        codeByteCount = nexa_code_byte_count(kind, dimensions)
    }

    package var count: Int { ends.count }

    package var keyByteCount: Int { keys.byteCount }

    /// Calls `body` with the key, factors and code of each vector added.
    package func forEachVector(_ body: (UnsafeRawBufferPointer, nexa_code_factors, UnsafeRawPointer?) -> Void) {
        for place in 0..<count {
            let start: Int = place == 0 ? 0 : Int(ends[place - 1])
            let key: UnsafeRawBufferPointer = keys.bytes(at: start, count: Int(ends[place]) - start)
            if factors.isEmpty {
                body(key, nexa_code_factors(a: 0, b: 0), nil)
            } else {
                body(key, factors[place], codes.bytes(at: place * codeByteCount, count: codeByteCount).baseAddress)
            }
        }
    }

    /// Bytes of the block.
    package var byteCount: Int { IVFBlock.headByteCount + 4 * count + factors.count * (8 + codeByteCount) + keys.byteCount }

    package var isFull: Bool { codes.byteCount + keys.byteCount + 12 * count >= byteCountMax }

    package mutating func removeAll() {
        factors.removeAll(keepingCapacity: true)
        ends.removeAll(keepingCapacity: true)
        codes.removeAll(keeping: 2 * Self.byteCountMax)
        keys.removeAll(keeping: 2 * Self.byteCountMax)
    }

    /// Adds a vector with its code. In the partition `outside` there is none.
    package mutating func add(_ key: UnsafeRawBufferPointer, _ factors: nexa_code_factors, _ code: UnsafeRawPointer?) {
        if let code {
            self.factors.append(factors)
            _ = codes.append(UnsafeRawBufferPointer(start: code, count: codeByteCount))
        }
        _ = keys.append(key)
        ends.append(UInt32(keys.byteCount))
    }

    /// Adds a vector of another block.
    package mutating func add(from block: IVFBlock, at place: Int, isOutside: Bool) {
        if isOutside { return add(block.key(at: place), nexa_code_factors(a: 0, b: 0), nil) }
        withUnsafeTemporaryAllocation(byteCount: codeByteCount, alignment: 16) { code in
            let bytes = code.baseAddress!.assumingMemoryBound(to: UInt8.self)
            nexa_code_unpack(kind, dimensions, block.codes, block.count, place, bytes)
            add(block.key(at: place), block.factors(at: place), bytes)
        }
    }

    /// Adds the block to `batch` under this engine key, and resets the writer.
    package mutating func put(as blockKey: [UInt8], to batch: WriteBatch) {
        blockKey.withUnsafeBytes { blockKey in
            batch.put(key: blockKey, valueByteCount: byteCount) { target in write(to: target.baseAddress!) }
        }
        removeAll()
    }

    /// Writes the block to `byteCount` bytes.
    package func write(to target: UnsafeMutableRawPointer) {
        var target = target
        func write(_ number: UInt32) {
            target.storeBytes(of: number, as: UInt32.self)
            target += 4
        }
        target.storeBytes(of: DocumentFlags.replaced.rawValue, as: UInt8.self)
        target += 1
        write(UInt32(count).bigEndian)
        if !factors.isEmpty {
            for each in factors { write(each.a.bitPattern.littleEndian) }
            for each in factors { write(each.b.bitPattern.littleEndian) }
            let source = codes.bytes(at: 0, count: codes.byteCount).baseAddress!.assumingMemoryBound(to: UInt8.self)
            nexa_code_pack(kind, dimensions, source, count, target.assumingMemoryBound(to: UInt8.self))
            target += count * codeByteCount
        }
        for end in ends { write(end.bigEndian) }
        target.copyMemory(from: keys.bytes(at: 0, count: keys.byteCount).baseAddress!, byteCount: keys.byteCount)
    }
}
