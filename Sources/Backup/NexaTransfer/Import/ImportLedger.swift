/// A position between two batches of the input.
package struct ImportPosition: Equatable, Sendable {
    /// Number of the batch that begins here.
    package var batch: UInt64
    package var offset: UInt64
    /// Number of the record that begins here.
    package var record: UInt64
    /// The line on which it begins; nil if the format has no lines.
    package var line: UInt64?

    package init(batch: UInt64, offset: UInt64, record: UInt64, line: UInt64? = nil) {
        self.batch = batch
        self.offset = offset
        self.record = record
        self.line = line
    }
}

/// Number of documents by result.
package struct ImportCounts: Equatable, Sendable {
    package var written: UInt64 = 0
    package var rejected: UInt64 = 0

    package init(written: UInt64 = 0, rejected: UInt64 = 0) {
        self.written = written
        self.rejected = rejected
    }
}

/// Records which batches are finished. Senders finish them in any order; the position is the end of the last batch before which
/// all are finished.
///
/// Invariant: `counts` and the reported rejects are exactly those of the batches before `position`. So a run that continues
/// from a saved position counts and reports each record once.
package struct ImportLedger {
    private struct Settled {
        let end: ImportPosition
        let outcome: BatchOutcome
    }

    package private(set) var position: ImportPosition
    package private(set) var counts: ImportCounts
    /// Finished batches after an unfinished one.
    private var early: [UInt64: Settled] = [:]

    package init(position: ImportPosition, counts: ImportCounts) {
        self.position = position
        self.counts = counts
    }

    /// Records a finished batch. Answers the rejects of all batches that the position has passed now, in the order of the
    /// input.
    package mutating func settle(_ number: UInt64, end: ImportPosition, _ outcome: BatchOutcome) -> [Reject] {
        precondition(number >= position.batch && early[number] == nil, "a batch is settled once")
        early[number] = Settled(end: end, outcome: outcome)
        var rejects: [Reject] = []
        while let next = early.removeValue(forKey: position.batch) {
            position = next.end
            counts.written += UInt64(next.outcome.written)
            counts.rejected += UInt64(next.outcome.rejects.count)
            // Rejects by the node are known later than those of the parser, so they have to be sorted.
            rejects += next.outcome.rejects.sorted { $0.record < $1.record }
        }
        return rejects
    }
}
