import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaText
import NexaWire
import Synchronization

/// Full-text indexes. docs/internals/text-index.md describes the design.
package final class TextAccessMethod: IndexAccessMethod {
    package static let tag = UInt8(ascii: "t")

    package let options: TextIndexOptions
    /// The memory for cached pages.
    package let cache: CacheShare
    /// The indexes that have a `TextViewCache`.
    let searched = Mutex<[ObjectIdentifier: TextIndex]>([:])

    package init(_ engine: Engine, _ options: TextIndexOptions = TextIndexOptions()) {
        self.options = options
        cache = engine.makeCacheShare(divisor: 4)
    }

    /// Accepts a request with the field `text`, or with a key such as `{title: "text"}`.
    package func definition(in request: IndexRequest) throws(DocumentError) -> (any CatalogIndexDefinition)? {
        let options = request.option("text")
        var kinds = (text: 0, all: 0)
        if var walk = request.fields.raw(.keys).flatMap({ FieldWalk($0) }) {
            while walk.next() { kinds = (kinds.text + (walk.value.elementsEqual([0xA4] + "text".utf8) ? 1 : 0), kinds.all + 1) }
        }
        guard options != nil || kinds.text > 0 else { return nil }
        let keys = try request.keys()
        guard kinds.text == 0 || kinds.text == kinds.all else {
            throw .badField(.keys, "All 'keys' of a text index must be \"text\": a search takes other fields as a filter")
        }
        for field: RequestField in [.unique, .sparse, .filters, .expireAfter, .vector] {
            // `false` asks for nothing.
            guard let value = request.fields.raw(field), value[0] != 0xC2 else { continue }
            throw .badField(field, "A text index has no '\(field.name)'")
        }
        try request.fields.refuseCollation(in: "a text index")
        return try TextIndexDefinition(keys: keys, text: options ?? .none, name: try request.name())
    }

    package func index(_ header: IndexHeader, stored entry: MessagePackValue, at lsn: LSN) -> (any CatalogIndex)? {
        guard let analyzer = entry["analyzer"]?.intValue, let state = IndexState(stored: entry),
            let name = entry["name"]?.stringValue,
            let definition = try? TextIndexDefinition(keys: entry["keys"] ?? .null, text: entry["text"] ?? .null, name: name)
        else { return nil }
        // The fingerprint of an unknown version differs from this node's, which causes a rebuild.
        let version = TextAnalyzer.Version(rawValue: Int(entry["analyzer_version"]?.intValue ?? 1)) ?? .latest
        let index = TextIndex(header, definition.with(version), options)
        index.setState(state, storedFingerprint: UInt64(bitPattern: analyzer))
        return index
    }

    package func makeWriter(_ store: DocumentStore, _ budget: WriteBudget) -> (any IndexWriter)? { TextChanges(store, budget) }

    package func makeJob(for index: any CatalogIndex, of collection: Collection, _ host: JobHost) -> (any Job)? {
        (index as? TextIndex).map { TextIndexJob($0, of: collection, host) }
    }

    package func makeJobs(_ host: JobHost) -> [any Job] { [TextCacheJob(host, self)] }

    package func writeMetrics(of indexes: [CollectionIndex], _ store: DocumentStore, to text: inout PrometheusText) {
        text.states("nexadb_text_indexes", "Text indexes by state.", of: indexes)
        func write(_ name: String, _ kind: String, _ help: String, _ value: (TextIndex) -> Int?) {
            text.family(name, kind, help, of: indexes, value)
        }
        write("nexadb_text_index_segments", "gauge", "Segments of a text index (on the leader).", \.segmentCount)
        write(
            "nexadb_text_index_backlog_bytes", "gauge", "Bytes of changes waiting to be folded into segments (on the leader).",
            \.backlogByteCount)
        write("nexadb_text_index_uses_total", "counter", "Searches and filters that used a text index.", \.header.uses.count)
    }
}

extension DocumentStore {
    package var textOptions: TextIndexOptions { catalog.accessMethods[TextAccessMethod.self].options }
    package var textCache: CacheShare { catalog.accessMethods[TextAccessMethod.self].cache }
}
