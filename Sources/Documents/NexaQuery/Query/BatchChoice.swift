import NexaDocumentModel
import NexaDocuments
import NexaWire

/// Decides whether a collection scan reads its documents through a `DocumentBatch`.
enum BatchChoice {
    /// A scan first asks after so many documents, so that a short one prepares nothing.
    static let firstDocumentCount = 32

    /// The fields to which documents like `sample` should be reduced. Nil: some are not known, or it
    /// does not pay. `fields` are those of `MatchRequest`, and `matchShare` of the documents match.
    static func fields(_ fields: [[UInt8]], _ filter: CompiledFilter, _ ttl: TTLFilter?, sample: ValueBytes, matchShare: Double)
        -> [[UInt8]]?
    {
        guard sample.count < DocumentBatch.documentByteCountMax, var walk = FieldWalk(sample), walk.fieldCount >= fieldCountMin,
            let filtered = filter.fields, let expiring = ttl == nil ? [] : ttl!.fields
        else { return nil }
        var names = Set(fields + filtered + expiring + [Array("_id".utf8)])
        // A connection that hides the server's times recognizes them only as a pair.
        let times = FilterSubject.storedTimeNames.map { Array($0.utf8) }
        if !names.isDisjoint(with: times) { names.formUnion(times) }
        guard names.count <= FieldSelection.nameCountMax else { return nil }
        var (positions, position) = ([[UInt8]: Int](), 0)
        while positions.count < names.count, walk.next() {
            position += 1
            if let name = names.first(where: { $0.elementsEqual(walk.name) }) { positions[name] = position }
        }
        // The unit is a field that a search passes. A document that does not match is assumed to
        // fail the first condition.
        let searches = (filtered + fields + expiring).map { Double(positions[$0] ?? position) }
        let plain = (searches.first ?? 0) + matchShare * searches.dropFirst().reduce(0, +)
        let batched = sample.count / 512 + 2 * names.count + position / (positions.count == names.count ? 6 : 2)
        return plain > Double(batched) ? Array(names) : nil
    }

    /// In narrower documents the searches are short, and a pipeline's later filters spare many.
    private static let fieldCountMin = 32
}
