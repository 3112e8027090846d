import NexaWire

/// The projection of an export with dotted names. It selects what the node's projection would, and
/// also top-level fields with a dot in their name, which no path can address.
struct FieldSelection {
    private var children: [[UInt8]: FieldSelection] = [:]
    private var isWhole: Bool = false

    private init() {}

    init(_ paths: [ColumnPath]) {
        insert(["_id"])
        for path in paths {
            insert([path.name])
            insert(path.segments.map(\.name)[...])
        }
    }

    private mutating func insert(_ names: ArraySlice<String>) {
        guard let name = names.first else {
            isWhole = true
            return
        }
        children[Array(name.utf8), default: FieldSelection()].insert(names.dropFirst())
    }

    /// Appends the selected parts of a map, or of the maps in an array.
    func write(_ value: UnsafeRawBufferPointer, into output: OutputBytes) throws(MessagePackError) {
        if isWhole { return output.writeRaw(value) }
        var reader = MessagePackReader(value)
        var count: Int = 0
        if reader.nextKind == .array {
            let start: Int = output.writeOpenArrayHeader()
            for _ in 0..<(try reader.readArrayHeader()) {
                let element: UnsafeRawBufferPointer = try reader.readRawValue()
                guard selects(element) else { continue }
                try write(element, into: output)
                count += 1
            }
            return output.patchArrayHeader(at: start, count: count)
        }
        let start: Int = output.byteCount
        output.writeMapHeader(0)
        for _ in 0..<(try reader.readMapHeader()) {
            var key = MessagePackReader(try reader.readRawValue())
            let field: UnsafeRawBufferPointer = try reader.readRawValue()
            guard let name = try? key.readStringBytes(), let child = children.first(where: { $0.key.elementsEqual(name) })?.value,
                child.selects(field)
            else { continue }
            output.writeRaw(key.bytes)
            try child.write(field, into: output)
            count += 1
        }
        MapHeader.replace(at: start, newCount: count, in: output)
    }

    private func selects(_ value: UnsafeRawBufferPointer) -> Bool {
        let kind: MessagePackKind? = MessagePackReader(value).nextKind
        return isWhole || kind == .map || kind == .array
    }
}
