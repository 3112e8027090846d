import CSupport

/// The keys of a sort or an index in one piece of plain memory, so that their use on a document
/// counts no reference.
package struct KeyFields: ~Copyable {
    package let fields: UnsafeMutablePointer<nexa_index_field>

    package init(_ keys: [(key: SortSpec.Key, collation: Collation)]) {
        let segmentCount = keys.reduce(0) { $0 + $1.key.path.segmentCount }
        let segmentOffset = keys.count * MemoryLayout<nexa_index_field>.stride
        let textOffset = segmentOffset + segmentCount * MemoryLayout<nexa_segment>.stride
        let memory = UnsafeMutableRawPointer.allocate(
            byteCount: keys.reduce(textOffset) { $0 + $1.key.path.text.count }, alignment: 16)
        fields = memory.bindMemory(to: nexa_index_field.self, capacity: keys.count)
        var (segments, text) = (
            (memory + segmentOffset).bindMemory(to: nexa_segment.self, capacity: segmentCount), memory + textOffset
        )
        for (place, (key, collation)) in keys.enumerated() {
            let (count, byteCount) = (key.path.segmentCount, key.path.text.count)
            key.path.withSegments { segments.initialize(from: $0, count: count) }
            fields[place] = nexa_index_field(
                path: text.initializeMemory(as: UInt8.self, from: key.path.text, count: byteCount), segments: segments,
                segment_count: count, descending: key.isDescending, collation: collation.code)
            (segments, text) = (segments + count, text + byteCount)
        }
    }

    deinit { fields.deallocate() }

    /// As `FieldPath.sortValue`.
    package func sortValue(_ place: Int, in document: UnsafeRawBufferPointer) -> SortValue {
        let field = fields[place]
        var value = nexa_bytes()
        let kind = nexa_path_collated_sort_value(
            document.baseAddress, document.count, field.path, field.segments, field.segment_count, field.descending,
            field.collation, &value)
        return SortValue(kind, value)
    }
}
