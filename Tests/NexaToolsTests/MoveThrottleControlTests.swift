import NexaTools
import Testing

struct MoveThrottleControlTests {
    /// A source and a target in rounds of 100 ms. A record has 1,000 bytes.
    private struct Scene {
        /// Records in a round.
        var demand: UInt64
        let capacity: UInt64
        /// The bytes of the request that writes a record.
        var requestByteCount: UInt64 = 1_000
        var control = MoveThrottleControl()
        var written: UInt64 = 0
        var applied: UInt64 = 0
        var now: ContinuousClock.Instant = .now

        /// Returns whether the target has caught up.
        @discardableResult
        mutating func round() -> Bool {
            written += min(demand, control.bytesPerSecond.map { $0 / 10 / requestByteCount } ?? .max)
            let count: UInt64 = min(capacity, written - applied)
            (applied, now) = (applied + count, now + .milliseconds(100))
            control.note(
                MoveThrottleControl.Round(
                    end: now, sourceLSN: written, targetLSN: applied, byteCount: Int(count) * 1_000,
                    hasCaughtUp: applied == written))
            return applied == written
        }
    }

    @Test(arguments: [1_000, 10] as [UInt64])
    func aSourceThatOutrunsItsTargetIsCaughtUpWith(requestByteCount: UInt64) {
        var scene = Scene(demand: 3_000, capacity: 1_000, requestByteCount: requestByteCount)
        let hasCaughtUp: Bool = (0..<600).contains { _ in scene.round() }
        #expect(hasCaughtUp)
        #expect(scene.control.bytesPerSecond != nil)
    }

    @Test func aTargetThatGainsQuicklyCausesNoThrottle() {
        var scene = Scene(demand: 300, capacity: 1_000)
        scene.written = 100_000
        for _ in 0..<300 {
            scene.round()
            #expect(scene.control.bytesPerSecond == nil)
        }
    }

    @Test func theWritesOfOtherDatabasesCauseNoThrottle() {
        var (control, start) = (MoveThrottleControl(), ContinuousClock.now)
        for round in UInt64(0)..<100 {
            control.note(
                MoveThrottleControl.Round(
                    end: start + .milliseconds(100 * round), sourceLSN: 9_000 * round, targetLSN: 1_000 * round, byteCount: 200,
                    hasCaughtUp: false))
        }
        #expect(control.bytesPerSecond == nil)
    }

    @Test func theThrottleEndsAfterTheLoad() {
        var scene = Scene(demand: 3_000, capacity: 1_000)
        for _ in 0..<30 { scene.round() }
        #expect(scene.control.bytesPerSecond != nil)
        scene.demand = 10
        for _ in 0..<600 { scene.round() }
        #expect(scene.control.bytesPerSecond == nil)
    }
}
