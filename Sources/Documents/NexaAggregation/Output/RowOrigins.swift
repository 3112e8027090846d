import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaWire

/// Restores what the stages have changed about the server's fields, before a row is written.
///
/// A row does not show whether its `_rev` was stored or computed for the stages, and it may
/// have lost its `_created_at`. The document that the pipeline has read under the same `_id` tells.
/// That costs a point read for each such row. One thread at a time.
final class RowOrigins {
    private let collections: [Collection]
    private let computed: ComputedFields
    /// The collection that `$out` replaces, if it is also read.
    private let rewritten: Collection?
    private let snapshot: Snapshot
    private let engine: Engine
    private let buffer: RowBuffer
    private var engineKey: [UInt8] = []

    /// Nil if all rows are written as they are.
    init?(_ rows: Aggregation, rewriting rewritten: Collection?, _ engine: Engine) {
        computed = rows.computed.intersection(.revision)
        guard !computed.isEmpty || rewritten != nil else { return nil }
        (collections, self.rewritten, self.engine) = (rows.origins, rewritten, engine)
        snapshot = rows.source.snapshot!
        buffer = RowBuffer(rows.context)
    }

    func makeReader() -> Reader { engine.makeReader() }

    /// Valid until the next call.
    func document(of row: ValueBytes, _ reader: Reader) throws(DocumentError) -> ValueBytes {
        let lacksTime = rewritten != nil && findValue("_created_at", in: row) == nil
        guard lacksTime || !computed.isEmpty else { return row }
        return try withUnsafeTemporaryAllocation(byteCount: DocumentKey.scratchByteCount, alignment: 1) {
            scratch throws(DocumentError) in
            guard let id = findValue("_id", in: row), let key = DocumentKey.key(of: id, scratch: scratch.baseAddress!),
                NameRules.isValidKey(key)
            else { return try buffer.copy(row, without: computed) }
            let added = computed.isEmpty ? [] : try addedFields(key, reader)
            guard lacksTime, let rewritten, let old = try read(key, in: rewritten, reader) else {
                return try buffer.copy(row, without: added)
            }
            guard let layout = StoredLayout(old.bytes) else { throw StoredLayout.damage(old) }
            let time = old.bytes[layout.createdAtOffset...].prefix(TimestampFormatter.byteCount)
            return try buffer.copy(row, without: added, createdAt: ValueBytes(rebasing: time))
        }
    }

    /// The fields that the documents of `key` were given. Without such a document, a stored `_rev`
    /// would hide the real one.
    private func addedFields(_ key: ValueBytes, _ reader: Reader) throws(DocumentError) -> ComputedFields {
        var added: ComputedFields?
        for collection in collections {
            if let document = try read(key, in: collection, reader) { added = (added ?? computed).missing(from: document) }
        }
        return added ?? computed
    }

    private func read(_ key: ValueBytes, in collection: Collection, _ reader: Reader) throws(DocumentError) -> DocumentView? {
        engineKey.removeAll(keepingCapacity: true)
        engineKey += collection.keySpace.lower
        engineKey += key
        let bytes = engineKey
        return try bytes.span.withUnsafeBytes { engineKey throws(DocumentError) in
            try reader.document(engineKey, at: snapshot.lsn).map {
                DocumentView(key: key, bytes: $0.bytes, flags: $0.flags, lsn: $0.lsn)
            }
        }
    }
}

extension RowBuffer {
    /// `row` without a numeric `_rev`, if that is among `fields`. `createdAt` is added as
    /// `_created_at`. Valid until the buffer changes.
    func copy(_ row: ValueBytes, without fields: ComputedFields, createdAt: ValueBytes? = nil) throws(DocumentError) -> ValueBytes
    {
        guard fields.contains(.revision) || createdAt != nil, var walk = FieldWalk(row) else { return row }
        release()
        try reserve(row.count + (createdAt?.count ?? 0))
        let header = MapHeaderMark(output, countMax: walk.fieldCount + 1)
        var count = 0
        while walk.next() {
            let field = ComputedFields(path: walk.name).intersection(fields)
            if field == .revision, UpdateNumber(walk.value) != nil { continue }
            output.append(walk.entry)
            count += 1
        }
        if let createdAt {
            output.writeString("_created_at")
            output.writeString(bytes: createdAt)
            count += 1
        }
        header.patch(output, count: count)
        return bytes
    }
}
