import Foundation
import NexaClient
import Testing

/// Dates are doubles in Swift and whole nanoseconds on the wire.
struct DateCodingTests {
    private struct Event: Codable, Equatable, Sendable { var at: Date }

    /// The bytes of the timestamp: nanoseconds in the upper 30 bits, seconds in the lower 34.
    @Test(arguments: [
        // 2026-11-22T14:22:46.123Z and .123456Z: neither is exact as a double.
        (1_795_357_366.123, UInt64(123_000_000) << 34 | 1_795_357_366),
        (1_795_357_366.123456, UInt64(123_456_000) << 34 | 1_795_357_366),
        (0.001, UInt64(1_000_000) << 34),
    ])
    func aTimeIsWrittenAsItWasMeant(seconds: Double, bits: UInt64) throws {
        let document = try Document(encoding: Event(at: Date(timeIntervalSince1970: seconds)))
        #expect(document["at"] == .ext(-1, withUnsafeBytes(of: bits.bigEndian) { Array($0) }))
    }

    @Test func everyDateComesBack() throws {
        var generator = SeededGenerator(seed: testSeed())
        var dates = [Date.distantPast, .distantFuture, Date(timeIntervalSince1970: -0.001), Date(timeIntervalSince1970: 0)]
        dates += (0..<10_000).map { _ in Date(timeIntervalSince1970: .random(in: -1e10...1e10, using: &generator)) }
        for date in dates {
            let event = try Document(encoding: Event(at: date)).decode(Event.self)
            #expect(abs(event.at.timeIntervalSince(date)) < 1e-6)
        }
        // A date with milliseconds is the same date again.
        for _ in 0..<10_000 {
            let date = Date(timeIntervalSince1970: Double(Int.random(in: 0...4_000_000_000_000, using: &generator)) / 1000)
            #expect(try Document(encoding: Event(at: date)).decode(Event.self).at == date)
        }
    }

    @Test func aStoredDateIsWrittenBackUnchanged() throws {
        var generator = SeededGenerator(seed: testSeed())
        for _ in 0..<1000 {
            let date = Date(timeIntervalSinceReferenceDate: .random(in: 0...1e9, using: &generator))
            let stored = try Document(encoding: Event(at: date))
            #expect(try Document(encoding: stored.decode(Event.self)) == stored)
        }
    }

    @Test(arguments: [Double.nan, .infinity, -.infinity, 1e300])
    func whatIsNoPointInTimeIsAnError(seconds: Double) {
        #expect(throws: (any Error).self) { try Document(encoding: Event(at: Date(timeIntervalSince1970: seconds))) }
    }
}
