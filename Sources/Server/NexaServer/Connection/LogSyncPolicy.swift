/// Chooses the thread that runs the group commit after an event loop round with commits.
///
/// Syncing on the event loop ("inline") saves two context switches, but the loop serves nobody
/// meanwhile. So it syncs only if the disk is fast and all its active connections are writers,
/// which would wait for a sync anyway. `LoopThreads` bounds the wait if the sync turns out slow.
///
/// A long turn of the loop is interrupted periodically to wake the log thread and send responses.
/// Otherwise the disk and the clients would idle while the loop serves all pending requests, and
/// the loop would idle while they work.
package struct LogSyncPolicy: Sendable {
    package enum Choice: Equatable, Sendable { case inline, logThread }

    /// With more commits in a round, the loop has enough to do during a sync.
    package var inlineCommitCountMax: Int
    /// Time after which a turn is interrupted.
    package var partNanosecondsMax: UInt64

    package init(inlineCommitCountMax: Int = 256, partNanosecondsMax: UInt64 = 1_000_000) {
        self.inlineCommitCountMax = inlineCommitCountMax
        self.partNanosecondsMax = partNanosecondsMax
    }

    /// `isTurnLong`: the turn has already been interrupted.
    package func choose(commitCount: Int, hasReaders: Bool, isDiskSlow: Bool, isTurnLong: Bool = false) -> Choice {
        commitCount <= inlineCommitCountMax && !hasReaders && !isDiskSlow && !isTurnLong ? .inline : .logThread
    }
}
