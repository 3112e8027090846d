/// The read concern of reads that name none.
package enum DefaultReadConcern: String, Sendable {
    /// `committed` where failover is automatic, because an election discards uncommitted writes.
    /// Elsewhere `local`: there an operator decides about such a loss.
    case auto
    case local, committed, linearizable
}
