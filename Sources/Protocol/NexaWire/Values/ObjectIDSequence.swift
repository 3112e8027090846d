import Synchronization

/// Generates ObjectIds that ascend within a process, so that `_id` sorts by creation.
///
///     [ u32 seconds since 1970 ][ u64 random start, then +1 ]
///
/// Each second has a new start below 2^63, so the counter cannot wrap. If the clock is set back,
/// the last second continues.
package struct ObjectIDSequence {
    private static let shared = Mutex(ObjectIDSequence())

    private var seconds: UInt32 = 0
    private var counter: UInt64 = .random(in: 0..<1 << 63)

    package init() {}

    /// Returns the 12 bytes of the process's next ObjectId.
    package static func next(at now: UInt32) -> [UInt8] { shared.withLock { $0.next(at: now) } }

    package mutating func next(at now: UInt32) -> [UInt8] {
        if now > seconds { (seconds, counter) = (now, .random(in: 0..<1 << 63)) }
        counter += 1
        return withUnsafeBytes(of: seconds.bigEndian) { Array($0) } + withUnsafeBytes(of: counter.bigEndian) { Array($0) }
    }
}
