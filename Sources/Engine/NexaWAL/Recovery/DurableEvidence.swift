import NexaSystem

/// What is known about the log outside of it, and may be lost in the log itself: the evidence that tells damage from a torn tail.
package struct DurableEvidence: Equatable, Sendable {
    /// The lowest segment that must exist; 0 when the store never had one.
    package var walLow: UInt64
    /// Tables hold everything up to here, so the log need not.
    package var flushedLSN: LSN
    /// The manifest's last remembered durable place.
    package var mark: DurableMark?
    /// The highest LSN that a follower or a client's token proves to have been durable here.
    package var acknowledgedLSN: LSN

    package init(walLow: UInt64 = 0, flushedLSN: LSN = 0, mark: DurableMark? = nil, acknowledgedLSN: LSN = 0) {
        self.walLow = walLow
        self.flushedLSN = flushedLSN
        self.mark = mark
        self.acknowledgedLSN = acknowledgedLSN
    }

    /// The highest LSN that the log must reach. Tables do not count: after a failed sync they may hold what the log has lost, and
    /// what they hold is not missed.
    package var provenLSN: LSN { max(mark?.lsn ?? 0, acknowledgedLSN) }
}

/// A place in the log up to which everything was known to be on disk.
package struct DurableMark: Hashable, Sendable {
    package var segmentID: UInt64
    package var offset: UInt64
    package var lsn: LSN
    package var chain: UInt64

    package init(segmentID: UInt64, offset: UInt64, lsn: LSN, chain: UInt64) {
        self.segmentID = segmentID
        self.offset = offset
        self.lsn = lsn
        self.chain = chain
    }
}
