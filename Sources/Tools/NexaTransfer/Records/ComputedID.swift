import NexaWire

/// The `id` that a node adds to the documents of a response, and that the shell therefore prints.
///
/// It precedes `_id` and the server's times, whereas a stored `id` follows them. The node applies
/// the same rule (`EchoedFields`), but not to updates, and not after an import has given `_id`
/// another type than `id`.
enum ComputedID {
    /// Removes it from the document at the end of `output`, if that has one. `leavesExact` leaves an
    /// exact copy of `_id` to the node, which knows whether the replaced document stores one.
    static func remove(fromDocumentAt start: Int, in output: OutputBytes, leavesExact: Bool) {
        var reader = MessagePackReader(output.bytes, position: start)
        func value(_ name: StaticString) -> UnsafeRawBufferPointer? {
            (try? reader.readStringBytes())?.spells(name) == true ? try? reader.readRawValue() : nil
        }
        guard let count = try? reader.readMapHeader(), count >= 4 else { return }
        let entryStart = reader.position
        guard let computed = value("id") else { return }
        let entryEnd = reader.position
        guard let id = value("_id"), value("_created_at") != nil, value("_updated_at") != nil,
            computed.elementsEqual(id) ? !leavesExact : DocumentKey(id: computed)?.description == DocumentKey(id: id)?.description
        else { return }
        let rest = [UInt8](output.bytes[entryEnd...])
        output.truncate(to: entryStart)
        output.append(rest)
        MapHeader.replace(at: start, newCount: count - 1, in: output)
    }
}
