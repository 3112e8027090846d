import NexaDocumentModel
import NexaStorage
import NexaWire

/// The time to live (TTL) of a collection's documents: for each index with `expire_after`, a
/// document expires that many seconds after the date in the indexed field.
///
/// Reads never return an expired document, whether or not `TTLSweep` has deleted it. A date is a
/// MessagePack timestamp or an ISO 8601 string; in an array, the earliest counts. A document
/// without a date never expires.
final class TTLPolicy: Sendable, Equatable {
    struct Rule: Sendable {
        let indexID: UInt32
        let path: FieldPath
        let seconds: Int64
        /// The filter of a partial index: only documents that match it expire.
        let filter: CompiledFilter?
    }

    fileprivate let rules: [Rule]

    /// Nil if no index has `expire_after`.
    init?(_ indexes: [Index]) {
        rules = indexes.compactMap { index in
            index.expireAfter.map {
                Rule(indexID: index.id, path: index.definition.keys[0].path, seconds: $0, filter: index.filter)
            }
        }
        if rules.isEmpty { return nil }
    }

    static func == (left: TTLPolicy, right: TTLPolicy) -> Bool {
        left.rules.elementsEqual(right.rules) { $0.indexID == $1.indexID && $0.seconds == $1.seconds }
    }

    /// Whether a document has expired at `now`, in microseconds since 1970.
    func isExpired(_ document: UnsafeRawBufferPointer, at now: Int64) -> Bool {
        rules.contains { rule in
            let limit = Timestamp(microseconds: now - rule.seconds * 1_000_000)
            guard rule.path.hasDate(notAfter: limit, in: document) else { return false }
            return rule.filter?.matches(document) ?? true
        }
    }
}

/// The TTL visibility check of one query: excludes documents that had expired when it began.
package struct TTLFilter {
    private let ttl: TTLPolicy
    private let now: Int64

    /// Nil if the collection has no TTL index, so that every document is visible.
    package init?(of collection: Collection, _ clock: WallClock, _ snapshot: Snapshot? = nil) {
        guard collection.hasTTL, let ttl = collection.ttl else { return nil }
        self.ttl = ttl
        now = snapshot?.microseconds ?? clock.expiryMicroseconds()
    }

    package init?(of collection: Collection, at microseconds: Int64) {
        guard let ttl = collection.ttl else { return nil }
        (self.ttl, now) = (ttl, microseconds)
    }

    /// For each TTL index, the latest date that has expired.
    package var limits: [(indexID: UInt32, limit: Timestamp)] {
        ttl.rules.map { ($0.indexID, Timestamp(microseconds: now - $0.seconds * 1_000_000)) }
    }

    /// The top-level fields that `includes` reads; nil: any.
    package var fields: [[UInt8]]? {
        let lists = ttl.rules.map { rule in
            (rule.filter == nil ? [] : rule.filter!.fields).map { $0 + [Array(rule.path.name(0))] }
        }
        return lists.contains(nil) ? nil : lists.flatMap { $0! }
    }

    package func includes(_ document: UnsafeRawBufferPointer) -> Bool { !ttl.isExpired(document, at: now) }
}

extension FieldPath {
    private struct DateSearch {
        let limit: Timestamp
        var isFound = false
    }

    /// Whether any value at this path is a date at or before `limit`.
    fileprivate func hasDate(notAfter limit: Timestamp, in document: UnsafeRawBufferPointer) -> Bool {
        var search = DateSearch(limit: limit)
        eachValue(in: document, &search) { context, value, byteCount in
            let search = context!.assumingMemoryBound(to: DateSearch.self)
            guard let date = UnsafeRawBufferPointer(start: value, count: byteCount).date else { return false }
            let limit = search.pointee.limit
            search.pointee.isFound = (date.seconds, date.nanoseconds) <= (limit.seconds, limit.nanoseconds)
            return search.pointee.isFound
        }
        return search.isFound
    }
}
