import CSupport
import NexaWire

/// The name of a column as a dotted path. It enters maps by name and arrays by index, as in a
/// filter. Where the path finds nothing, a top-level field with the whole name is taken.
struct ColumnPath {
    struct Segment {
        let name: String
        /// The array index that the name spells, if any.
        let index: Int?
    }

    let name: String
    let segments: [Segment]

    init(_ name: String) {
        self.name = name
        segments = name.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false).map { bytes in
            let text = String(decoding: bytes, as: UTF8.self)
            return Segment(name: text, index: Int(text).flatMap { $0 >= 0 && String($0) == text ? $0 : nil })
        }
    }

    /// The top-level field of this name, even if it has dots.
    init(literal name: String) {
        self.name = name
        segments = [Segment(name: name, index: nil)]
    }

    /// The one value that the path names.
    func value(in document: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        var value: UnsafeRawBufferPointer = document
        for segment in segments {
            guard let next = Self.field(segment.name, of: value) ?? Self.element(segment.index, of: value) else {
                return segments.count > 1 ? Self.field(name, of: document) : nil
            }
            value = next
        }
        return value
    }

    /// Visits the values that the path reaches through every map of an array, as `items.sku` does.
    func forEachValue(in value: UnsafeRawBufferPointer, from depth: Int = 0, _ visit: (UnsafeRawBufferPointer) -> Void) {
        guard depth < segments.count else { return visit(value) }
        if let next = Self.field(segments[depth].name, of: value) { return forEachValue(in: next, from: depth + 1, visit) }
        var reader = MessagePackReader(value)
        guard reader.nextKind == .array, let count = try? reader.readArrayHeader() else { return }
        for index in 0..<count {
            let isMap: Bool = reader.nextKind == .map
            guard let element = try? reader.readRawValue() else { return }
            if isMap { forEachValue(in: element, from: depth, visit) }
            if index == segments[depth].index { forEachValue(in: element, from: depth + 1, visit) }
        }
    }

    func exists(in document: UnsafeRawBufferPointer) -> Bool {
        var isFound: Bool = value(in: document) != nil
        if !isFound { forEachValue(in: document) { _ in isFound = true } }
        return isFound
    }

    private static func field(_ name: String, of map: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        var name: String = name
        let found = name.withUTF8 { nexa_mp_map_find(map.baseAddress, map.count, $0.baseAddress, $0.count) }
        return found.ptr.map { UnsafeRawBufferPointer(start: $0, count: found.len) }
    }

    private static func element(_ index: Int?, of array: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        var reader = MessagePackReader(array)
        guard let index, let count = try? reader.readArrayHeader(), index < count else { return nil }
        for _ in 0..<index { try? reader.skipValue() }
        return try? reader.readRawValue()
    }
}
