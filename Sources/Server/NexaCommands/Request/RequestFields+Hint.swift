import NexaDocumentModel
import NexaDocuments
import NexaWire

extension RequestFields {
    /// Refuses a `hint` that names no index, for the requests that may not reach the planner.
    @inline(__always)
    func checkHint(_ collection: Collection) throws(DocumentError) {
        if has(.hint) { try checkGivenHint(collection) }
    }

    @inline(never)
    private func checkGivenHint(_ collection: Collection) throws(DocumentError) {
        // A dropped collection stands in for that of a retry, which is answered from its `op_id`.
        guard let bytes = try text(.hint), !collection.isDropped else { return }
        let name = String(decoding: bytes, as: UTF8.self)
        guard name == IndexDefinition.noIndexName || collection.index(named: name) != nil else {
            throw DocumentError.badField(
                .hint, "The index '\(printable(name, characterCountMax: 100))' that 'hint' names does not exist")
        }
    }
}
