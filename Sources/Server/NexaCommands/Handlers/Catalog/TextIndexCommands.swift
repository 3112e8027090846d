/// CREATE_INDEX of a text index, and its entry in LIST_INDEXES.

import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSettings
import NexaStorage
import NexaText
import NexaWire

extension Executor {
    /// The definition in a CREATE_INDEX that has the field `text` or a key such as `{title:
    /// "text"}`; otherwise nil.
    func textIndexDefinition(_ payload: Bytes) throws(DocumentError) -> TextIndexDefinition? {
        var options: Bytes?
        fields.eachOther(in: payload) { name, value in
            if name.isEqual(to: "text"), value[0] != 0xC0 { options = value }
        }
        var kinds: (text: Int, all: Int) = (0, 0)
        if var walk = fields.raw(.keys).flatMap({ FieldWalk($0) }) {
            while walk.next() { kinds = (kinds.text + (walk.value.elementsEqual([0xA4] + "text".utf8) ? 1 : 0), kinds.all + 1) }
        }
        guard options != nil || kinds.text > 0 else { return nil }
        guard let keys = fields.raw(.keys) else { throw Self.missingKeys }
        guard kinds.text == 0 || kinds.text == kinds.all else {
            throw DocumentError.badField(
                .keys, "All 'keys' of a text index must be \"text\": a search takes other fields as a filter")
        }
        for field: RequestField in [.unique, .sparse, .filters, .expireAfter, .vector] {
            // `false` asks for nothing.
            guard let value: Bytes = fields.raw(field), value[0] != 0xC2 else { continue }
            throw DocumentError.badField(field, "A text index has no '\(field.name)'")
        }
        try fields.refuseCollation(in: "a text index")
        let name: String? = try fields.text(.name).map { String(decoding: $0, as: UTF8.self) }
        return try TextIndexDefinition(keys: keys, text: options ?? Bytes(start: nil, count: 0), name: name)
            .with(replicationState.needsOlderFormats ? .joinsCompounds : .latest)
    }

    /// The description of a text index for clients.
    func entries(of index: TextIndex) -> [MessagePackValue.Entry] {
        let state: Index.State = index.state
        var entries: [MessagePackValue.Entry] = index.definition.entries + [.init("state", .string(state.name))]
        if state == .building { entries.append(.init("documents_done", .int(Int64(node.indexes.documentsDone(by: index))))) }
        if case .failed(let reason) = state { entries.append(.init("error", .string(reason))) }
        if let count: Int = node.indexes.segmentCount(of: index) { entries.append(.init("segments", .int(Int64(count)))) }
        if let byteCount = try? engine.tableSizes.byteCount(under: index.id) {
            entries.append(.init("disk_bytes", .uint(byteCount)))
        }
        return entries + Self.entries(ofUses: index.uses)
    }
}
