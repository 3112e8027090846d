// What the log thread does beside threads that write the log themselves.

import Glibc
import NexaStorage
import NexaSystem
import NexaTestKit
import Synchronization
import Testing

@Suite struct LogThreadTests {
    @Test func whatWasCommittedDuringItsSyncNeedsNoTick() throws {
        let stall = Stall()
        defer { stall.open() }
        let isArmed = Atomic(false)
        let files = FaultFileSystem(CrashFileSystem()) { operation, _, _ in
            if operation == .sync, isArmed.load(ordering: .acquiring), Self.threadName == "nexa-log" { stall.pass() }
        }
        var options = smallOptions()
        options.backgroundWork = .threads
        options.logTickMilliseconds = 3_600_000
        let engine = try Engine.open(directory: "/db", fileSystem: files, options: options)
        isArmed.store(true, ordering: .releasing)
        try engine.write { $0.put("first", "") }
        engine.wakeLog()
        try #require(stall.awaitCall())
        try engine.write { $0.put("second", "") }
        #expect(engine.flushLogInline() == false)
        stall.open()
        for _ in 0..<30_000 where engine.durableLSN < 2 { usleep(1_000) }
        #expect(engine.durableLSN == 2)
        try engine.close()
    }

    @Test func aWriteIsNotAcknowledgedWhileAnEarlierBatchHidesIt() throws {
        let (stall, sync) = (Stall(), Stall())
        defer { stall.open() }
        defer { sync.open() }
        let isArmed = Atomic(false)
        let files = FaultFileSystem(CrashFileSystem()) { operation, _, _ in
            if operation == .sync, isArmed.load(ordering: .acquiring), Self.threadName == "nexa-log" { sync.pass() }
        }
        var options = smallOptions()
        options.backgroundWork = .threads
        let engine = try Engine.open(directory: "/db", fileSystem: files, options: options)
        // The log thread is held in a sync, so that the next two batches form one commit group.
        isArmed.store(true, ordering: .releasing)
        try engine.write { $0.put("first", "") }
        engine.wakeLog()
        try #require(sync.awaitCall())
        // A watch is called before its batch counts as applied.
        let watch = engine.watch(prefix: 0x736C_6F77) { _, _ in stall.pass() }
        let slow = NexaThread(name: "slow") { _ = try? engine.write { $0.put("slow", "") } }
        try #require(stall.awaitCall())
        try engine.write { $0.put("fast", "") }
        sync.open()
        for _ in 0..<30_000 where engine.durableLSN < 3 { usleep(1_000) }
        for _ in 0..<1_000 { sched_yield() }
        #expect(engine.durableLSN == 3 && engine.acknowledgedLSN < 2)
        stall.open()
        slow.join()
        try engine.waitDurable(3)
        #expect(engine.visibleLSN == 3 && engine.appliedLSN == 3)
        withExtendedLifetime(watch) {}
        try engine.close()
    }

    private static var threadName: String {
        let descriptor = open("/proc/thread-self/comm", O_RDONLY)
        defer { close(descriptor) }
        var bytes = [UInt8](repeating: 0, count: 32)
        let count = read(descriptor, &bytes, bytes.count)
        return String(decoding: bytes.prefix(max(0, count - 1)), as: UTF8.self)
    }
}
