import NexaStorage
import NexaSystem

/// A jump of the clock that dates writes, stored as an empty object whose key has all its fields:
/// a listing of the archive finds every step without another request.
package struct ClockStep: Hashable, Sendable {
    /// The records up to `lsn` include all that were acknowledged before `time`.
    package struct Reading: Hashable, Sendable {
        package var time: Int64
        package var lsn: LSN

        package init(time: Int64, lsn: LSN) { (self.time, self.lsn) = (time, lsn) }
    }

    /// The clocks of two members may differ by this many microseconds. A smaller jump is no step.
    package static let tolerance: Int64 = 2_000_000

    /// The records between the two readings may be dated by either clock.
    package var before: Reading
    package var after: Reading
    /// Of the record `after.lsn`.
    package var epoch: Epoch
    /// Orders the steps at one LSN.
    package var sequence: UInt64 = 0

    package init(from before: Reading, to after: Reading, epoch: Epoch) {
        self.before = before
        self.after = after
        self.epoch = epoch
    }

    /// Nil unless `key` is a step's.
    package init?(key: String) {
        guard key.hasSuffix(".step"), let numbers = SegmentName.numbers(in: key), numbers.count == 6, numbers[3] <= numbers[1],
            max(numbers[4], numbers[5]) < 1 << 62
        else { return nil }
        self.init(
            from: Reading(time: Int64(numbers[4]), lsn: numbers[3]), to: Reading(time: Int64(numbers[5]), lsn: numbers[1]),
            epoch: numbers[0])
        sequence = numbers[2]
    }

    package var key: String {
        SegmentName.key(
            [epoch, after.lsn, sequence, before.lsn, UInt64(clamping: before.time), UInt64(clamping: after.time)], "step")
    }

    package var isBackward: Bool { after.time < before.time }

    package var description: String { "from \(Moment.text(before.time)) to \(Moment.text(after.time)) at LSN \(before.lsn)" }
}

/// Detects steps by comparing the wall clock with `BootTime`. Pure.
package struct ClockWatch: Sendable {
    private var last: (reading: ClockStep.Reading, offset: Int64)?

    package init() {}

    package var hasReading: Bool { last != nil }

    /// - Parameter boot: `BootTime` in microseconds, before and after the wall clock was read.
    package mutating func observe(_ reading: ClockStep.Reading, boot: ClosedRange<Int64>, epoch: Epoch) -> ClockStep? {
        // The thread was suspended in between, so the offset is not known.
        guard boot.upperBound - boot.lowerBound < ClockStep.tolerance / 4 else { return nil }
        let offset: Int64 = reading.time - boot.lowerBound
        guard let previous = exchange(&last, with: (reading, offset)), abs(offset - previous.offset) > ClockStep.tolerance else {
            return nil
        }
        return ClockStep(from: previous.reading, to: reading, epoch: epoch)
    }
}
