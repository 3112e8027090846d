/// Chooses the thread that runs the group commit after an event loop round with commits.
///
/// Syncing on the event loop ("inline") saves two context switches. All clients of the group then
/// send their next requests together, so groups stay large. But the loop serves no connection
/// during the sync. With the log thread, the loop continues and the next group forms meanwhile,
/// which is better when clients also read, or write faster than the disk can sync.
///
/// A long turn of the loop is interrupted periodically to wake the log thread and send responses.
/// Otherwise the disk and the clients would idle while the loop serves all pending requests, and
/// the loop would idle while they work.

package struct LogSyncPolicy: Sendable {
    package enum Choice: Equatable, Sendable { case inline, logThread }

    /// Up to this many commits in a round are synced inline, whatever the fraction of reads.
    package var inlineCommitCountMax: Int
    /// The same where the share of reads is at most `readShareMax`.
    package var aloneCommitCountMax: Int
    /// Time after which a turn is interrupted.
    package var partNanosecondsMax: UInt64
    /// Share of reads among the requests up to which `aloneCommitCountMax` applies.
    private static let readShareMax = 0.1

    package init(inlineCommitCountMax: Int = 16, aloneCommitCountMax: Int = 256, partNanosecondsMax: UInt64 = 1_000_000) {
        self.inlineCommitCountMax = inlineCommitCountMax
        self.aloneCommitCountMax = aloneCommitCountMax
        self.partNanosecondsMax = partNanosecondsMax
    }

    /// For a node of a cluster, which has to redirect clients and report its state while its disk is
    /// stalled.
    var neverInline: LogSyncPolicy {
        LogSyncPolicy(inlineCommitCountMax: -1, aloneCommitCountMax: -1, partNanosecondsMax: partNanosecondsMax)
    }

    /// `readShare`: the fraction of recent requests that needed no sync. `isTurnLong`: the turn has
    /// already been interrupted.
    package func choose(commitCount: Int, readShare: Double, isTurnLong: Bool = false) -> Choice {
        if isTurnLong { return .logThread }
        let limit = readShare <= Self.readShareMax ? max(inlineCommitCountMax, aloneCommitCountMax) : inlineCommitCountMax
        return commitCount <= limit ? .inline : .logThread
    }
}
