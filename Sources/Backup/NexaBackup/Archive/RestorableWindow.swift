import NexaStorage
import NexaSystem

/// An unbroken range of moments that can be restored. Times are microseconds since 1970.
package struct RestorableWindow: Sendable {
    package var from: Int64
    package var to: Int64
    package var lsns: ClosedRange<LSN>
    /// The timeline.
    package var epoch: Epoch
}

extension Inventory {
    /// Oldest timeline first. Reads the last segment of each window that ends at a gap.
    package func restorableWindows(in repository: BackupRepository) throws(BackupError) -> [RestorableWindow] {
        var result: [RestorableWindow] = []
        for timeline in timelines.reversed() {
            for window in timeline.windows {
                var end: Int64 = window.end == timeline.end ? timeline.completeUntil : 0
                if end == 0, let name = window.lastSegment {
                    end = try Self.lastWrite(in: name, upTo: window.end, repository) - 1
                }
                let start: Int64 = timeline.start(of: window, now: end)
                result.append(
                    RestorableWindow(
                        from: start, to: max(start, end), lsns: window.backup.lsn...window.end, epoch: timeline.epoch))
            }
        }
        return result
    }

    /// 0 if the segment is damaged or has no write.
    private static func lastWrite(in name: SegmentName, upTo lsn: LSN, _ repository: BackupRepository) throws(BackupError)
        -> Int64
    {
        var latest: Int64 = 0
        let decoder = RecordDecoder()
        do throws(BackupError) {
            _ = try ArchivedSegment(name, in: repository).read(name.first...lsn) { record, _, _ in
                latest = max(latest, decoder.date(of: record)?.time ?? 0)
                return true
            }
        } catch .damaged {}
        return latest
    }
}
