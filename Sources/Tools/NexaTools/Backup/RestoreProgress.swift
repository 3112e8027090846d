import NexaBackup

/// The progress of a restore: the copy in bytes, then the replay in records.
final class RestoreProgress {
    private let copy: ByteProgress
    private let line: ProgressLine
    private var replayStart: ContinuousClock.Instant?

    init(isAsked: Bool) {
        copy = ByteProgress("restoring", isAsked: isAsked)
        line = ProgressLine(isWanted: isAsked)
    }

    func show(_ progress: BackupRestore.Progress) {
        switch progress {
        case .copying(let byteCount, let total): copy.show(byteCount, of: total)
        case .extracting(let byteCount): copy.show(byteCount)
        case .replaying(let count, let total):
            guard total > 0 else { return }
            if replayStart == nil { copy.end() }
            let start: ContinuousClock.Instant = replayStart ?? .now
            replayStart = start
            let (seconds, share): (Double, Double) = ((.now - start) / .seconds(1), Double(count) / Double(total))
            let left: String = share > 0 && share < 1 ? ", \(Console.fixed(seconds / share - seconds, 0)) s left" : ""
            line.show(
                at: seconds, share: share, isEnd: count == total,
                text:
                    "replaying \(Console.fixed(share * 100, 0)) %, \(Console.grouped(count)) of \(Console.counted(total, "record"))"
                    + left)
        }
    }

    func end() {
        copy.end()
        line.clear()
    }
}
