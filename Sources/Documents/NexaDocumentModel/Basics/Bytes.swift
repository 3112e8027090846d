import Glibc
import NexaWire

/// Small helpers over raw bytes.

@inline(__always)
func compareBytes(_ left: UnsafeRawPointer, _ right: UnsafeRawPointer, _ count: Int) -> Int32 {
    memcmp(left, right, count)
}

@inline(__always)
package func areEqual(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Bool {
    guard left.count == right.count else { return false }
    guard left.count > 0, let leftBase = left.baseAddress, let rightBase = right.baseAddress else { return true }
    return memcmp(leftBase, rightBase, left.count) == 0
}

extension RandomAccessCollection<UInt8> {
    /// Preferred to the overload of `Sequence`, which takes some 250 instructions to tell two names
    /// of different lengths apart.
    @inlinable @inline(__always)
    package func elementsEqual(_ text: String.UTF8View) -> Bool { count == text.count && starts(with: text) }
}

/// Bytewise order: a prefix is below the longer text that begins with it.
@inline(__always)
package func isBelow(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Bool {
    let common = min(left.count, right.count)
    let order = common > 0 ? memcmp(left.baseAddress!, right.baseAddress!, common) : 0
    return order != 0 ? order < 0 : left.count < right.count
}

extension UnsafeRawBufferPointer {
    package var kind: MessagePackKind? { MessagePackReader(self).nextKind }

    /// The UTF-8 bytes of a text; nil for other values.
    @inline(__always)
    package var textBytes: UnsafeRawBufferPointer? {
        var reader = MessagePackReader(self)
        return try? reader.readStringBytes()
    }

    /// No bytes.
    package static var none: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: nil, count: 0) }

    /// These bytes as text, for error messages and names. They have to be UTF-8.
    package var text: String { String(decoding: self, as: UTF8.self) }
}

/// Growable memory addressed by offsets, for many short-lived pieces of data without an allocation for each. Confined to one
/// thread.
package struct ByteArena: ~Copyable {
    private var base: UnsafeMutableRawPointer
    private var capacity: Int
    package private(set) var byteCount = 0

    package init(capacity: Int = 1024) {
        self.capacity = capacity
        base = malloc(max(capacity, 1))
    }

    deinit { free(base) }

    /// Drops all bytes, and the memory as well if it is larger than `keeping`.
    package mutating func removeAll(keeping: Int = 1 << 20) {
        byteCount = 0
        guard capacity > keeping else { return }
        free(base)
        capacity = 1024
        base = malloc(max(capacity, 1))
    }

    /// Appends `count` bytes that the caller writes at once, and answers their offset.
    @inline(__always)
    package mutating func append(count: Int, _ fill: (UnsafeMutableRawPointer) -> Void) -> Int {
        if capacity - byteCount < count { grow(count) }
        let offset = byteCount
        fill(base + offset)
        byteCount += count
        return offset
    }

    @inline(__always)
    package mutating func append(_ bytes: UnsafeRawBufferPointer) -> Int {
        append(count: bytes.count) { target in
            if let source = bytes.baseAddress { target.copyMemory(from: source, byteCount: bytes.count) }
        }
    }

    /// Appends a copy of bytes of its own, and answers their offset.
    package mutating func append(copyOf range: Range<Int>) -> Int {
        if capacity - byteCount < range.count { grow(range.count) }
        let offset = byteCount
        (base + offset).copyMemory(from: base + range.lowerBound, byteCount: range.count)
        byteCount += range.count
        return offset
    }

    /// Bytes at an offset; valid until the arena changes.
    @inline(__always)
    package func bytes(at offset: Int, count: Int) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: base + offset, count: count)
    }

    /// Overwrites bytes at an offset.
    @inline(__always)
    package func overwrite(at offset: Int, with bytes: UnsafeRawBufferPointer) {
        if let source = bytes.baseAddress { (base + offset).copyMemory(from: source, byteCount: bytes.count) }
    }

    /// `realloc` remaps a large block instead of copying it, so the bytes do not exist twice.
    private mutating func grow(_ count: Int) {
        capacity = max(capacity * 2, byteCount + count)
        base = realloc(base, capacity)
    }
}

extension UnsafeRawBufferPointer {
    /// Whether this value is null or missing.
    @inline(__always)
    package var isNullOrMissing: Bool { count == 0 || self[0] == 0xC0 }
}
