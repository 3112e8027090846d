import NexaReplication
import NexaStorage
import NexaSystem

/// Decides what a repository keeps. Pure.
///
/// Each live timeline keeps an anchor, the newest backup from before the cutoff, and all WAL after
/// it, so every moment since the cutoff stays restorable.
package struct Retention {
    package private(set) var anchors: [BackupManifest] = []
    package private(set) var expiredBackups: [BackupName] = []
    private var live: [Timeline] = []
    /// The WAL up to this LSN is in every anchor.
    private var floor: LSN = 0
    /// The newest segment of each live timeline, from which an archiver finds its position.
    private var newest: Set<SegmentName> = []
    /// Other epochs began after the inventory was taken, or could not be read.
    private var knownEpochs: Set<Epoch> = []

    /// - Parameter own: the calling node's history, which is live whatever its age.
    package init(timelines: [Timeline], backups: [BackupManifest], cutoff: Int64, own: EpochHistory) {
        let live: [Timeline] = timelines.filter { $0.lastActive > cutoff || own.contains(epoch: $0.epoch, lsn: $0.end) }
        self.init(all: timelines, live: live) { timeline in
            let old: [BackupManifest] = timeline.backups.filter { $0.takenAt <= cutoff }
            // Users may delete their own backups at any time, so a scheduled one is preferred.
            return old.last { $0.name.isScheduled } ?? old.last ?? timeline.backups.first
        }
        expiredBackups = backups.filter { backup in
            // One that a wrong clock has dated in the future expires with the WAL after it.
            let isOld: Bool = backup.takenAt <= cutoff || (backup.lsn < floor && anchors.allSatisfy { $0.takenAt <= cutoff })
            return backup.name.isScheduled && isOld && !anchors.contains { $0.name == backup.name }
        }.map(\.name)
    }

    /// The time of the newest scheduled backup that is at least `retention` old; nil if none is.
    ///
    /// No single reading of a clock is trusted. An age is the sum of the gaps between consecutive
    /// backups. A gap with a step in it counts as nothing, and so does the newest one that is too
    /// long for the schedule; older such gaps count as one `interval` each.
    package static func cutoff(on timeline: Timeline, interval: Int64, retention: Int64) -> Int64? {
        let times: [Int64] = timeline.backups.filter(\.name.isScheduled).map(\.takenAt)
        guard var later = times.last else { return nil }
        var (age, hasLongGap): (Int64, Bool) = (0, false)
        for takenAt in times.dropLast().reversed() {
            // A backup is not later than its successor.
            let time: Int64 = min(takenAt, later)
            let gap: ClosedRange<Int64> = time - ClockStep.tolerance...later + ClockStep.tolerance
            if later - time > 2 * interval + ClockStep.tolerance {
                age += exchange(&hasLongGap, with: true) ? interval : 0
            } else if !timeline.steps.contains(where: { gap.contains($0.before.time) && gap.contains($0.after.time) }) {
                age += later - time
            }
            if age >= retention { return time }
            later = time
        }
        return nil
    }

    init(_ inventory: Inventory, cutoff: Int64, own: EpochHistory) {
        self.init(timelines: inventory.timelines, backups: inventory.backups, cutoff: cutoff, own: own)
    }

    /// Keeps all WAL that some backup can use.
    init(keepingBackupsOf inventory: Inventory) {
        self.init(all: inventory.timelines, live: inventory.timelines) { $0.backups.first }
    }

    private init(all: [Timeline], live: [Timeline], anchor: (Timeline) -> BackupManifest?) {
        self.live = live
        let found: [BackupManifest?] = live.map(anchor)
        anchors = found.compactMap(\.self)
        // The first backup of the newest timeline may be under way, and will need its WAL.
        floor = (found.first ?? nil) == nil ? 0 : anchors.map(\.lsn).min() ?? 0
        newest = Set(live.compactMap { $0.extents.last?.segment.name })
        knownEpochs = Set(all.flatMap { $0.history.entries.map(\.epoch) })
    }

    /// Whether an object in `log/` can be removed. An unfinished write expires with its segment.
    package func isExpired(logKey: String) -> Bool {
        let key: String = SegmentName.finalKey(logKey)
        if let epoch = SegmentName.headEpoch(key) { return knownEpochs.contains(epoch) && !live.contains { $0.epoch == epoch } }
        if let step = ClockStep(key: key) {
            return knownEpochs.contains(step.epoch)
                && (step.after.lsn < floor || !live.contains { $0.history.contains(epoch: step.epoch, lsn: step.after.lsn) })
        }
        guard let name = SegmentName(key: key), knownEpochs.contains(name.epoch), !newest.contains(name) else { return false }
        return !live.contains { $0.history.range(of: name).map { $0.upperBound > floor } ?? false }
    }
}
