import NexaDocumentModel
import NexaStorage
import NexaSystem

/// Batches are applied in any order, so a client's own write can be in the memtable before an
/// earlier one of another client. A snapshot at its LSN is consistent only once the gap is closed.
extension Engine {
    private static let applyTimeoutNanoseconds: UInt64 = 10_000_000_000

    /// Waits until all writes up to `lsn` are applied. Throws OVERLOADED after ten seconds.
    package func waitUntilApplied(_ lsn: LSN, mayBlock: Bool) throws(DocumentError) {
        guard appliedLSN < lsn else { return }
        guard mayBlock else { throw .mustOffload }
        do { try waitUntilApplied(lsn, deadline: MonotonicClock.nanoseconds() + Self.applyTimeoutNanoseconds) } catch {
            throw DocumentError(error)
        }
    }

    /// Waits until everything now in the WAL is applied, and returns that LSN.
    package func settledLSN() throws(DocumentError) -> LSN {
        let lsn = newestLSN
        try waitUntilApplied(lsn, mayBlock: true)
        return lsn
    }
}
