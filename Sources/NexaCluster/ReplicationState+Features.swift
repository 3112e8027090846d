import NexaDocumentModel
import NexaWire

/// Refuses what a node of an older version would misread; see `ReplicaNode.olderNode`.
extension ReplicationState {
    /// UNSUPPORTED if this node leads an older one. `action` begins the message.
    package func requireCurrentFormats(for action: String) throws(DocumentError) {
        guard leads, let name = olderNode else { return }
        throw DocumentError(
            .unsupported, "\(action) needs a newer version on the node '\(name)': upgrade it first",
            details: [.init("node", .string(name))])
    }

    /// UNSUPPORTED for a request that writes and holds a `TypedValue` or may convert to one. It reads
    /// the whole payload, which is valid, so call it only if `hasOlderNode`.
    @inline(never)
    package func refuseTypedValues(in payload: UnsafeRawBufferPointer, of type: MessageType) throws(DocumentError) {
        guard type.isWrite || type == .aggregate else { return }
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
        try requireCurrentFormats(for: "A write with a decimal, a UUID, an ObjectId, a regular expression or $convert")
    }
}
