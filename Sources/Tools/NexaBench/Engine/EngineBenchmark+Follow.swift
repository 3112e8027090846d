import Glibc
import NexaStorage
import NexaSystem
import NexaWAL

/// The cost of following: the same writes by a leader, which commits them one by one, and by a follower, which receives their
/// records. Counts the processor time of the one writing thread, including its writes to the log, without background threads.
extension EngineBenchmark {
    /// The size of the group of records that is sent together, as in a frame between nodes.
    private static let shipmentByteCount = 256 << 10

    func follow() throws -> BenchmarkTally {
        let directory = configuration.directory + ".follower"
        try Self.removeStore(directory)
        var options = Self.options(configuration)
        options.follows = true
        let follower = try Engine.open(directory: directory, fileSystem: PosixFileSystem(), options: options)
        engine.setRetention("bench", oldestNeededLSN: engine.reservedLSN + 1)
        // The follower starts at the leader's position. The follower's log is empty, so the leader's log must be empty too.
        guard engine.reservedLSN == 0 else { throw EngineBenchmarkError.notEmpty }
        let start = threadSeconds()
        var tally = try fill(0, isRandom: true)
        let leaderSeconds = threadSeconds() - start
        try engine.waitDurable(engine.reservedLSN)
        engine.stepIdleLog()

        let tail = engine.tail(from: 1)
        let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: Self.shipmentByteCount, alignment: 16)
        defer { buffer.deallocate() }
        var (shipSeconds, appendSeconds) = (0.0, 0.0)
        while true {
            let shipStart = threadSeconds()
            guard case .records(let shipment) = try tail.fill(buffer, upTo: engine.durableLSN) else { break }
            let appendStart = threadSeconds()
            _ = try follower.appendReplicated(
                UnsafeRawBufferPointer(rebasing: buffer[..<shipment.byteCount]), previousChain: shipment.previousChain)
            follower.flushLogInline()
            appendSeconds += threadSeconds() - appendStart
            shipSeconds += appendStart - shipStart
        }
        try follower.waitDurable(follower.reservedLSN)
        guard follower.durablePoint == engine.durablePoint else { throw EngineBenchmarkError.diverged }
        engine.dropRetention("bench")
        try follower.close()
        func nanoseconds(_ seconds: Double) -> Int { Int(seconds * 1e9 / Double(max(tally.operationCount, 1))) }
        tally.remark =
            "(ns of processor a write: commit \(nanoseconds(leaderSeconds)), ship \(nanoseconds(shipSeconds)), "
            + "follow \(nanoseconds(appendSeconds)))"
        return tally
    }

    private func threadSeconds() -> Double {
        var time = timespec()
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return Double(time.tv_sec) + Double(time.tv_nsec) * 1e-9
    }
}
