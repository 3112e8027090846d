import CPostings
import NexaDocumentModel
import NexaStorage

/// One stored value of a segment, copied into memory and padded for the C kernels.
///
/// Immutable after `init`, so threads may share it.
final class Page: @unchecked Sendable {
    let bytes: UnsafeRawBufferPointer
    /// The share in which `footprint` is reserved; nil if the page is not cached.
    let share: CacheShare?

    init(_ content: UnsafeRawBufferPointer, reservedIn share: CacheShare? = nil) {
        let padding = Int(NEXA_POSTINGS_PADDING)
        let copy = UnsafeMutableRawBufferPointer.allocate(byteCount: content.count + padding, alignment: 8)
        copy.copyMemory(from: content)
        copy.storeBytes(of: 0, toByteOffset: content.count, as: UInt64.self)
        bytes = UnsafeRawBufferPointer(rebasing: copy[..<content.count])
        self.share = share
    }

    deinit {
        share?.release(Self.footprint(bytes.count))
        bytes.deallocate()
    }

    static func footprint(_ byteCount: Int) -> Int { byteCount + 96 }
}

/// A page of named entries in ascending order of their names.
///
///     [u32 count] [u32 end of entry]... ([u16 size of name] [name] [payload])...
///
/// Numbers are little-endian, and the ends are relative to the first entry. The accessors clamp all
/// offsets, so a damaged page yields wrong entries but is never read out of bounds.
struct SortedPage: Sendable {
    let page: Page
    let count: Int

    /// Nil if the page is too short for its count, or has no entry.
    init?(_ page: Page) {
        guard page.bytes.count >= 4 else { return nil }
        count = Int(page.bytes.loadUnaligned(as: UInt32.self))
        guard count > 0, 4 + 6 * count <= page.bytes.count else { return nil }
        self.page = page
    }

    /// Valid while `page` lives.
    @inline(__always)
    func entry(at slot: Int) -> (name: UnsafeRawBufferPointer, payload: UnsafeRawBufferPointer) {
        precondition(slot >= 0 && slot < count)
        let (base, size, first) = (page.bytes.baseAddress.unsafelyUnwrapped, page.bytes.count, 4 + 4 * count)
        let start: Int =
            slot == 0 ? first : min(first + Int(base.loadUnaligned(fromByteOffset: 4 * slot, as: UInt32.self)), size - 2)
        let end: Int = max(start + 2, min(first + Int(base.loadUnaligned(fromByteOffset: 4 + 4 * slot, as: UInt32.self)), size))
        let middle: Int = min(start + 2 + Int(base.loadUnaligned(fromByteOffset: start, as: UInt16.self)), end)
        return (
            UnsafeRawBufferPointer(start: base + start + 2, count: middle - start - 2),
            UnsafeRawBufferPointer(start: base + middle, count: end - middle)
        )
    }

    /// The number of entries whose names are at most `name`.
    func countThrough(_ name: UnsafeRawBufferPointer) -> Int {
        var (low, high): (Int, Int) = (0, count)
        while low < high {
            let middle: Int = (low + high) / 2
            if isBelow(name, entry(at: middle).name) { high = middle } else { low = middle + 1 }
        }
        return low
    }

    /// The payload as a u32; nil if it has another size.
    func number(at slot: Int) -> UInt32? {
        let payload: UnsafeRawBufferPointer = entry(at: slot).payload
        return payload.count == 4 ? payload.loadUnaligned(as: UInt32.self) : nil
    }
}

/// Builds a `SortedPage`.
struct SortedPageWriter {
    private var ends: [UInt32] = []
    private var entries: [UInt8] = []

    var count: Int { ends.count }
    var byteCount: Int { 4 + 4 * ends.count + entries.count }

    mutating func add(_ name: UnsafeRawBufferPointer, payload: UnsafeRawBufferPointer) {
        withUnsafeBytes(of: UInt16(name.count)) { entries.append(contentsOf: $0) }
        entries.append(contentsOf: name)
        entries.append(contentsOf: payload)
        ends.append(UInt32(entries.count))
    }

    mutating func add(_ name: UnsafeRawBufferPointer, number: UInt32) { withUnsafeBytes(of: number) { add(name, payload: $0) } }

    /// Returns the page and empties the writer.
    mutating func finish() -> Page {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(byteCount)
        withUnsafeBytes(of: UInt32(count)) { bytes.append(contentsOf: $0) }
        ends.withUnsafeBytes { bytes.append(contentsOf: $0) }
        bytes += entries
        ends.removeAll(keepingCapacity: true)
        entries.removeAll(keepingCapacity: true)
        return bytes.withUnsafeBytes { Page($0) }
    }
}
