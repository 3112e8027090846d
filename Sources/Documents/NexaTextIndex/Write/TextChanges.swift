import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaText
import NexaWire

/// Maintains a text index when a document changes: one blind write of a `TextDelta`, or nothing if
/// the indexed strings are unchanged. Confined to one thread.
final class TextChanges: IndexWriter {
    private let engine: Engine
    private let budget: WriteBudget
    private var terms: DocumentTerms?
    /// The indexed strings of the new and of the old document, each field ended by an empty buffer.
    private var strings: [UnsafeRawBufferPointer] = []
    private var deltaKey: [UInt8] = []
    /// The sizes of the batch's deltas, which join the backlog at the commit.
    private var pending: [(index: TextIndex, byteCount: Int)] = []
    private var isLarge: Bool = false

    init(_ store: DocumentStore, _ budget: WriteBudget) {
        engine = store.engine
        self.budget = budget
    }

    func put(
        _ document: UnsafeRawBufferPointer, _ key: UnsafeRawBufferPointer, replacing replaced: UnsafeRawBufferPointer?,
        in index: any CatalogIndex, writes: Bool, to batch: WriteBatch
    ) throws(DocumentError) {
        let index = unsafeDowncast(index as AnyObject, to: TextIndex.self)
        let schema: TextSchema = index.definition.schema
        strings.removeAll(keepingCapacity: strings.capacity <= 4096)
        let textByteCount: Int = gather(document, schema)
        let count: Int = strings.count
        let hadText: Bool = gather(replaced ?? .none, schema) > 0
        if strings[..<count].elementsEqual(strings[count...], by: areEqual) { return }
        var byteCount: Int = 0
        let terms: DocumentTerms = terms ?? DocumentTerms()
        self.terms = terms
        if textByteCount > 0 {
            guard index.backlogByteCount <= index.options.backlogByteCountMax else {
                throw DocumentError(
                    .overloaded, "Text index '\(index.definition.name)' is too far behind the writes: retry later")
            }
            isLarge = isLarge || textByteCount > 64 << 10
            try budget.expect(min(4 * textByteCount, 16 << 20))
            try budget.spend(4 + textByteCount >> 5)
            try index.collect(document, key: key, into: terms)
            byteCount = TextDelta.byteCount(of: terms)
        }
        guard writes, byteCount > 0 || hadText else { return }
        deltaKey.removeAll(keepingCapacity: true)
        withUnsafeBytes(of: (index.id.bigEndian, UInt8(0), TextKey.Kind.delta.rawValue)) {
            deltaKey.append(contentsOf: $0.prefix(TextKey.prefixByteCount))
        }
        withUnsafeBytes(of: index.generation(engine).bigEndian) { deltaKey.append(contentsOf: $0) }
        deltaKey.append(contentsOf: key)
        try budget.reserveRecord(batch.byteCount + deltaKey.count + 1 + byteCount)
        deltaKey.withUnsafeBytes { key in
            batch.put(key: key, valueByteCount: 1 + byteCount) { value in
                value[0] = TextKey.valueTag
                if byteCount > 0 { TextDelta.write(terms, fingerprint: index.fingerprint, to: value.baseAddress! + 1) }
            }
        }
        if pending.last?.index !== index { pending.append((index, 0)) }
        pending[pending.count - 1].byteCount += deltaKey.count + byteCount
    }

    func endBatch(isCommitted: Bool) {
        guard !pending.isEmpty else { return }
        for (index, byteCount) in pending where isCommitted { index.noteWritten(byteCount) }
        pending.removeAll(keepingCapacity: pending.count < 16)
    }

    /// Frees the terms of a large document.
    func trim() {
        if isLarge { (terms, strings, isLarge) = (nil, [], false) }
    }

    /// Appends to `strings`, and returns their size.
    private func gather(_ document: UnsafeRawBufferPointer, _ schema: TextSchema) -> Int {
        var byteCount: Int = 0
        for field: Int in schema.fields.indices {
            if !document.isEmpty {
                schema.forEachString(ofField: field, in: document) {
                    if !$0.isEmpty { strings.append($0) }
                    byteCount += $0.count
                    return false
                }
            }
            strings.append(.none)
        }
        return byteCount
    }
}

extension TextIndex {
    /// Analyzes a document. Throws TOO_LARGE, naming the document, if it exceeds the limit.
    package func collect(_ document: UnsafeRawBufferPointer, key: UnsafeRawBufferPointer, into terms: DocumentTerms)
        throws(DocumentError)
    {
        do throws(TextError) { try terms.collect(document, schema: definition.schema) } catch {
            throw DocumentError(
                .tooLarge, "\(error.message) '\(definition.name)' (_id '\(key.idText)')",
                details: [.init("id", MessagePackValue(key: key))])
        }
    }
}
