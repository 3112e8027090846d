import CSupport
import NexaDocumentModel
import NexaWire

/// Reduces documents to the top-level fields that a plan reads. One pass finds them all, and filters
/// and stages then search and copy a short row. Confined to one thread at a time.
package struct FieldSelection: ~Copyable {
    static var nameCountMax: Int { Int(NEXA_SELECT_NAMES_MAX) }
    /// A larger document is left whole, which bounds the buffer.
    private static var byteCountMax: Int { 32 << 10 }

    private let selection: OpaquePointer
    private var buffer = UnsafeMutableBufferPointer<UInt8>(start: nil, count: 0)

    /// Nil if the names, which are distinct, are not known or are too many.
    package init?(_ names: [[UInt8]]?) {
        guard let names, names.count <= Self.nameCountMax else { return nil }
        self.init(known: names)
    }

    init(known names: [[UInt8]]) {
        selection = Array(names.joined()).withUnsafeBufferPointer { text in
            var start = text.baseAddress
            let list = names.map { name in
                defer { start = start?.advanced(by: name.count) }
                return nexa_bytes(ptr: start, len: name.count)
            }
            return nexa_selection_create(list, list.count)
        }
    }

    deinit {
        nexa_selection_destroy(selection)
        buffer.deallocate()
    }

    /// The result is valid until the next call.
    package mutating func apply(to row: ValueBytes) -> ValueBytes {
        guard row.count <= Self.byteCountMax else { return row }
        var map = nexa_bytes(ptr: row.baseAddress?.assumingMemoryBound(to: UInt8.self), len: row.count)
        apply(to: &map, count: 1, byteCount: row.count)
        return ValueBytes(start: map.ptr, count: map.len)
    }

    /// Replaces the maps, which have at most `byteCount` together.
    mutating func apply(to maps: UnsafeMutablePointer<nexa_bytes>, count: Int, byteCount: Int) {
        let needed = byteCount + count * Int(NEXA_SELECT_SLACK)
        if buffer.count < needed {
            buffer.deallocate()
            buffer = .allocate(capacity: needed + needed / 4)
        }
        nexa_select(selection, maps, count, buffer.baseAddress)
    }
}
