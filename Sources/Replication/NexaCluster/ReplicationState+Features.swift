import NexaDocumentModel
import NexaReplication
import NexaWire

/// Refuses what a node of an older version would misread; see `ReplicaNode.olderNode`.
extension ReplicationState {
    /// Throws if this node leads one that is, or may be, older. `action` begins the message.
    package func requireCurrentFormats(for action: String) throws(DocumentError) { try refuse(action, becauseOf: olderNode) }

    /// The same for a document key of format 2.
    package func requireValueIDs() throws(DocumentError) {
        try requireFormatsOf11(for: "An id that is an object, a fraction, binary data, a Boolean or a date")
    }

    /// The same for a feature that a node of release 1.0 would ignore. No such node has `valueIDs`.
    package func requireFormatsOf11(for action: String) throws(DocumentError) {
        try refuse(action, becauseOf: nodeWithoutValueIDs)
    }

    /// The same for an index whose entries a node of release 1.1 would choose differently.
    package func requireWideTypes() throws(DocumentError) {
        try refuse("A partial index on the type 'long' or 'binData'", becauseOf: nodeWithoutWideTypes)
    }

    /// Whether this node leads, and `requireWideTypes` would not throw.
    package var allowsWideTypes: Bool { leads && nodeWithoutWideTypes == nil }

    private func refuse(_ action: String, becauseOf older: OlderNode?) throws(DocumentError) {
        guard leads, let older else { return }
        let node = MessagePackValue.Entry("node", .string(older.name))
        let unknown = "\(action) needs every member to be upgraded, and the version of '\(older.name)' is not known"
        switch older.cause {
        case .olderVersion:
            throw DocumentError(
                .unsupported, "\(action) needs a newer version on the node '\(older.name)': upgrade it first", details: [node])
        case .neverSeen: throw DocumentError(.unsupported, unknown + ": start it, or remove it from the members", details: [node])
        case .awaited:
            throw DocumentError(.overloaded, unknown + " yet; try again", details: [node, .init("retryable", .bool(true))])
        }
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
