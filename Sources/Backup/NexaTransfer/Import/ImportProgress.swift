/// The progress of an import.
package struct ImportProgress: Sendable {
    package var counts: ImportCounts
    package var bytesDone: UInt64
    /// Nil if the size of the content is unknown.
    package var bytesTotal: UInt64?
    /// Time since this run began.
    package var elapsed: Duration
    /// The counts of earlier runs.
    package var countsBefore: ImportCounts
    package var bytesBefore: UInt64
    /// While the input is checked before the import: the bytes that were checked.
    package var bytesChecked: UInt64?

    /// Documents that were processed in this run.
    package var documentsThisRun: UInt64 {
        counts.written + counts.rejected - countsBefore.written - countsBefore.rejected
    }
}

/// The result of an import, or of the part that this run has done.
package struct ImportSummary: Sendable {
    package enum End: Sendable {
        /// The whole input was processed.
        case complete
        /// The import was stopped.
        case stopped
        case failed(TransferError)
    }

    package var end: End
    package var progress: ImportProgress
    /// The first records that were rejected in this run.
    package var rejects: [Reject]
    /// Whether a later run can continue the import.
    package var isResumable: Bool
    /// Whether the import ended while the input was checked, so that nothing was written.
    package var endedInCheck = false
}
