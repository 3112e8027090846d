import NexaCommands
import Testing

struct SnapshotBudgetTests {
    /// A volume with a reserve of 80 bytes, on which the newest write has the LSN 100.
    private struct Volume {
        var budget = SnapshotBudget()

        mutating func look(_ held: Set<UInt64>, tables: UInt64, room: UInt64, isFull: Bool = false, second: UInt64 = 0) -> UInt64?
        {
            let disk = SnapshotBudget.Disk(
                tableByteCount: tables, roomByteCount: room, reserveByteCount: 80, refusesWrites: isFull, visibleLSN: 100)
            return budget.newestToEnd(of: held, on: disk, now: second * 1_000_000_000)
        }
    }

    @Test func theOldestSnapshotEndsWhenItHasCostMoreThanIsLeft() {
        var volume = Volume()
        let ended: [UInt64?] = [
            volume.look([1], tables: 1000, room: 300), volume.look([1], tables: 1100, room: 200),
            volume.look([1, 2], tables: 1140, room: 160), volume.look([1, 2], tables: 1160, room: 140),
            volume.look([2], tables: 1210, room: 90),
        ]
        #expect(ended == [nil, nil, nil, 1, 2])
    }

    @Test func growthIsNoReasonWhileThereIsAmpleRoom() {
        var volume = Volume()
        let ended: [UInt64?] = [
            volume.look([1], tables: 0, room: 9000), volume.look([1], tables: 8000, room: 1000),
            volume.look([1], tables: 8700, room: 300),
        ]
        #expect(ended == [nil, nil, 1])
    }

    @Test func aYoungSnapshotStaysWithoutRoom() {
        var volume = Volume()
        let ended: [UInt64?] = [1000, 1010, 1011].map { volume.look([1], tables: $0, room: 0) }
        #expect(ended == [nil, nil, 1])
    }

    @Test func onAFullDiskOnlyASnapshotThatNothingHasPassedStays() {
        var volume = Volume()
        let ended: [UInt64?] = [0, 9, 10].map { volume.look([99, 100], tables: 1000, room: 0, isFull: true, second: $0) }
        #expect(ended == [nil, nil, 99])
    }
}
