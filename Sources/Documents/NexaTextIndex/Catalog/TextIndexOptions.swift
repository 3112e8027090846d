/// The sizes that govern the maintenance of text indexes. Tests use small values.
package struct TextIndexOptions: Sendable {
    /// Deltas are folded once they have this size, and one fold reads no more. Every node keeps
    /// the unfolded deltas of a searched index in memory.
    package var foldByteCount: Int = 1 << 20
    /// The output of one step of a merge, which is one log record.
    package var mergeStepByteCount: Int = 256 << 10
    /// The most documents of a merged segment, which bounds a posting list and a merge's memory.
    package var segmentDocumentCountMax: Int = 1 << 20
    /// Above this backlog of deltas, a batch waits for the folds before it starts.
    package var backlogByteCountSlow: Int = 8 << 20
    /// Above this backlog, writes of indexed text are refused with OVERLOADED.
    package var backlogByteCountMax: Int = 128 << 20
    /// Added to the analyzer's fingerprint. Tests simulate a library upgrade with it.
    package var analyzerRevision: UInt64 = 0

    package init() {}
}
