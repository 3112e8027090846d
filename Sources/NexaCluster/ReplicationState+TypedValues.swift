import NexaDocumentModel
import NexaWire

extension ReplicationState {
    /// UNSUPPORTED for a request that writes and holds a `TypedValue` or may convert to one. It reads
    /// the whole payload, which is valid, so call it only if `hasOlderNode`.
    @inline(never)
    package func refuseTypedValues(in payload: UnsafeRawBufferPointer, of type: MessageType) throws(DocumentError) {
        guard type.isWrite || type == .aggregate, leads, let node = olderNode else { return }
        var (writes, hasTypedValue) = (type.isWrite, false)
        var reader = MessagePackReader(payload)
        while let kind = reader.nextKind {
            if kind == .map || kind == .array {
                guard (try? kind == .map ? reader.readMapHeader() : reader.readArrayHeader()) != nil else { break }
                continue
            }
            guard let value = try? reader.readRawValue() else { break }
            if kind == .ext, TypedValue(value) != nil { hasTypedValue = true }
            guard let name = value.textBytes, name.first == UInt8(ascii: "$"), name.count <= 11 else { continue }
            if ["$merge", "$out"].contains(name.text) { writes = true }
            if ["$convert", "$toDecimal", "$toObjectId", "$toUUID"].contains(name.text) { hasTypedValue = true }
        }
        guard writes, hasTypedValue else { return }
        throw DocumentError(
            .unsupported,
            "A write cannot use decimals, UUIDs, ObjectIds, regular expression values or $convert until all nodes know them: "
                + "upgrade \(node) first",
            details: [.init("node", .string(node))])
    }
}
