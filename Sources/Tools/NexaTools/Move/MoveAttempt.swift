import Glibc
import NexaDocumentModel
import NexaDocuments
import NexaSystem

/// A move under one ticket: it copies, follows the WAL, builds the indexes, verifies and cuts over.
/// It keeps nothing that the two clusters do not have, so any failure simply ends it.
struct MoveAttempt {
    /// The source is fenced only once catching up takes no longer than this, since what it writes
    /// meanwhile has to be applied during the pause. The bound grows from the first to the last within
    /// `patience`, for clusters that are far apart.
    private static let catchUpMax: ClosedRange<Duration> = .milliseconds(100)...(.milliseconds(400))
    private static let patience: Duration = .seconds(10)
    /// For how long the cutover waits for a moment without a `$merge` or `$out`.
    private static let busyMax: Duration = .seconds(60)
    /// Between two chunks of the copy.
    private static let logChunkCountMax: Int = 4

    private let copy: MoveCopy
    private let report: (Mover.Stage) throws(MoveError) -> Void

    init(_ copy: MoveCopy, report: @escaping (Mover.Stage) throws(MoveError) -> Void) {
        (self.copy, self.report) = (copy, report)
    }

    /// Ends with the source's committed release.
    func run() throws(MoveError) -> Mover.Outcome {
        var (isPrepared, busySince): (Bool, ContinuousClock.Instant?) = (false, nil)
        while true {
            let (fenced, fencedAt): (MoveOutFence.Response, ContinuousClock.Instant)
            do throws(MoveError) {
                if !exchange(&isPrepared, with: true) { try prepare() }
                try catchUp()
                let interrupts: Bool = busySince.map { .now - $0 > Self.busyMax } ?? false
                fencedAt = .now
                fenced = try copy.source.run(MoveOutFence(ticket: copy.ticket, digest: copy.digest, interrupts: interrupts))
            } catch  where error.cause == .schemaChanged {
                isPrepared = false
                continue
            } catch  where error.cause == .busy {
                busySince = busySince ?? .now
                usleep(10_000)
                continue
            }
            return Mover.Outcome(released: try cutOver(fenced), fencedAt: fencedAt)
        }
    }

    /// Gives the target a verified copy with its indexes, for one schema.
    private func prepare() throws(MoveError) {
        try report(.copying)
        let header: MoveHeader = try copy.sendSchema()
        while !copy.progress.isCopied {
            try report(.copying)
            try copy.copyChunk()
            for _ in 0..<Self.logChunkCountMax { if try copy.follow() { break } }
        }
        while let key = copy.receiptKey {
            try copy.copyReceipts(after: key)
            if copy.receiptKey != nil { try copy.follow() }
        }
        try follow(through: copy.progress.consistentLSN, .following)
        while copy.progress.part > 0 { try copy.follow() }
        // An index that the source is building ends with another schema.
        while try copy.target.run(MoveInIndexes(ticket: copy.ticket)).pending > 0 || header.buildingCount > 0 {
            repeat {
                try report(.indexing)
                if try copy.follow() { usleep(10_000) }
            } while copy.progress.part > 0
        }
        while !copy.progress.isVerified {
            try report(.verifying)
            try copy.verifyChunk { lsn throws(MoveError) in try follow(through: lsn, .verifying) }
        }
    }

    /// Follows until little is left for the pause.
    private func catchUp() throws(MoveError) {
        let (first, least, most) = (ContinuousClock.now, Self.catchUpMax.lowerBound, Self.catchUpMax.upperBound)
        repeat {
            try report(copy.throttle.bytesPerSecond == nil ? .following : .throttling)
        } while try !copy.follow(within: least + (most - least) * min(1, (.now - first) / Self.patience))
    }

    private func cutOver(_ fenced: MoveOutFence.Response) throws(MoveError) -> Placement {
        try follow(through: fenced.lsn, .cuttingOver)
        let ready: MoveInReady.Response = try copy.target.run(
            MoveInReady(ticket: copy.ticket, fence: fenced.lsn, consumers: fenced.consumers, mergesUsers: copy.mergesUsers))
        let release = MoveOutRelease(ticket: copy.ticket, digest: copy.digest, target: ready.placement, position: ready.position)
        return try copy.source.run(release).placement
    }

    private func follow(through lsn: LSN, _ stage: Mover.Stage) throws(MoveError) {
        while copy.progress.lsn < lsn {
            try report(stage != .cuttingOver && copy.throttle.bytesPerSecond != nil ? .throttling : stage)
            let before: MoveProgress = copy.progress
            // The bound only guides the throttle: a verification has to outpace a collection that grows.
            try copy.follow(through: lsn, within: Self.catchUpMax.lowerBound)
            if copy.progress == before { usleep(1_000) }
        }
    }
}
