import NexaSystem

/// A part of a timeline in which the clock ran without a step. Only within one does a time name a
/// position: the clock may have shown it in several periods, or in none. Pure.
package struct ClockPeriod: Equatable, Sendable {
    package var start: ClockStep.Reading
    package var end: ClockStep.Reading
    /// A segment is dated when it is archived, which may be after the clock was set back. Its time
    /// can then be this much earlier than its records.
    package var slack: Int64 = 0
    /// The later steps.
    fileprivate var following: ArraySlice<ClockStep>

    /// Oldest first: one more than there are steps.
    package static func all(between steps: [ClockStep]) -> [ClockPeriod] {
        (0...steps.count).map { index in
            var period = ClockPeriod(
                start: index > 0 ? steps[index - 1].after : .init(time: .min, lsn: 0),
                end: index < steps.count ? steps[index].before : .init(time: .max, lsn: .max), following: steps[index...])
            period.slack = period.following.map { max(0, period.end.time - $0.after.time) }.max() ?? 0
            return period
        }
    }

    package func contains(_ time: Int64) -> Bool { start.time <= time && time <= end.time }

    /// Whether the backup has no write that is later than `time`, which is in this period.
    package func precedes(_ backup: BackupManifest, _ time: Int64) -> Bool {
        if backup.lsn <= start.lsn, start.time > .min { return true }
        // Taken at the end of the period, it may have been dated after the clock was set back.
        let isDoubtful: Bool = following.contains {
            $0.isBackward && $0.before.lsn <= backup.lsn && $0.after.time <= backup.takenAt + ClockStep.tolerance
        }
        return backup.lsn <= end.lsn && backup.takenAt <= time && !isDoubtful
    }
}
