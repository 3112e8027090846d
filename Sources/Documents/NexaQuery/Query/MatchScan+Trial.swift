import NexaDocumentModel

/// A read that an event loop may try before it is left to the work pool, which starts it again.
package protocol TriedRead: AnyObject {
    /// Nil: it must not run on an event loop.
    var triedScan: MatchScan? { get }
}

extension MatchScan {
    private static let shortCountMax = 256

    /// Whether an index or a limit leaves only a few documents, as far as that can be told before
    /// the scan runs.
    package func isShort() throws(DocumentError) -> Bool {
        // The time of the text matcher grows with the documents.
        guard filter.text == nil else { return false }
        if case .keyIndex = plan.access { return plan.estimate ?? .max <= Self.shortCountMax }
        if case .collection = plan.access { return !plan.isFiltered && isOrdered && wantedCount <= Self.shortCountMax }
        guard case .indexes = plan.access else { return false }
        let estimate = plan.estimate ?? 0
        if estimate <= Self.shortCountMax || (wantedCount <= Self.shortCountMax && (isOrdered || plan.presortedCount > 0)) {
            return true
        }
        // Values of a compound key mostly have one entry each, but are estimated at a part of a block.
        if let run = indexScan?.runs.first, run.path.bounds.listedUnion != nil,
            run.path.bounds.pointCount == run.index.keys.count,
            indexScan!.runs.count == 1, run.intervals.count <= Self.shortCountMax,
            estimate <= IndexBatch.countMax * run.intervals.count
        {
            return true
        }
        return estimate <= IndexStatistics.doubtfulCountMax ? try hasFewEntries() : false
    }

    /// Whether the index scan has so few entries that one batch holds them all. Reads this batch.
    package func hasFewEntries() throws(DocumentError) -> Bool { try indexScan?.isWithinOneBatch() ?? false }

    /// Whether the rest of an index scan is expected to take no longer than the part so far.
    package var isHalfDone: Bool {
        replanning?.isDue != true
            && ((isOrdered && matchedCount > wantedCount / 2) || plan.estimate.map { entryCount > $0 / 2 } ?? false)
    }

    /// Counts a use of its indexes. For a request that may not block, the caller does so once the
    /// scan has succeeded.
    package func noteUse() { indexScan?.noteUse() }
}
