import CPostings
import NexaDocumentModel
import NexaDocuments

/// The keys of all candidates of a query in ascending order, each once. Without phrases, these are
/// exactly the matches. It merges the segments. Confined to one thread at a time.
package final class TextMatches {
    private struct Part {
        let search: SegmentSearch
        var keys: KeyCursor
        /// The next of `search.hits`.
        var position: Int = 0
        var isSearched: Bool = false
        /// The key of that hit, once it is read.
        var key: UnsafeRawBufferPointer?
    }

    package let plan: TextPlan
    private let start: [UInt8]
    private var parts: [Part] = []
    private var isOpen: Bool = false

    /// Only keys above `after` are returned.
    package init(_ plan: TextPlan, after: [UInt8] = []) {
        self.plan = plan
        start = after
    }

    package func next() throws(DocumentError) -> KeyStep {
        guard isOpen else {
            if try plan.prepare(), let view: TextView = plan.view { try open(view) }
            return .working
        }
        var least: (place: Int, key: UnsafeRawBufferPointer)?
        for place: Int in parts.indices {
            if parts[place].key == nil {
                let search: SegmentSearch = parts[place].search
                if parts[place].position == search.hits.count {
                    if parts[place].isSearched { continue }
                    (parts[place].isSearched, parts[place].position) = (try search.run(plan.source.index), 0)
                    return .working
                }
                let document = Int(search.hits[parts[place].position].document)
                parts[place].key = try parts[place].keys.document(document, plan.source).key
            }
            if let key: UnsafeRawBufferPointer = parts[place].key, least.map({ isBelow(key, $0.key) }) ?? true {
                least = (place, key)
            }
        }
        guard let least else { return .done }
        parts[least.place].key = nil
        parts[least.place].position += 1
        return .key(least.key)
    }

    private func open(_ view: TextView) throws(DocumentError) {
        parts = []
        let start: [UInt8] = start
        for (place, live) in view.segments.enumerated() where !plan.lists[place].isEmpty {
            var keys = KeyCursor(live.segment)
            let first: Int = try start.span.withUnsafeBytes { key throws(DocumentError) in try keys.find(key, plan.source).count }
            try plan.reserve(MemoryLayout<nexa_bm25_hit>.stride * min(live.info.documentCount, Int(NEXA_POSTINGS_WINDOW)))
            parts.append(Part(search: try SegmentSearch(plan, view, segment: place, rankedCount: nil, start: first), keys: keys))
        }
        isOpen = true
        plan.noteUse()
    }
}
