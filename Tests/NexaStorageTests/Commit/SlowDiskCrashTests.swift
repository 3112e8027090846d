// The crash simulation with the engine's own threads, on a disk whose syncs take 2 ms: groups are
// formed by the commit delay, and large records take turns.

import Glibc
import NexaStorage
import NexaSystem
import NexaTestKit
import Synchronization
import Testing

private final class Workload: Sendable {
    static let clientCount = 5
    /// For each client, the number of its writes that were acknowledged.
    let acknowledged = Mutex([Int](repeating: 0, count: clientCount))
    let isStopped = Atomic(false)

    /// Each client waits for its acknowledgement, as an event loop's does. The first writes large
    /// records.
    func run(_ client: Int, on engine: Engine) {
        let value = [UInt8](repeating: 7, count: client == 0 ? 300 << 10 : 20)
        for number in 0..<Int.max {
            guard let lsn = try? engine.write(.disk, { $0.put(Array("\(client)/\(number)".utf8), value) }) else { return }
            engine.wakeLog()
            while engine.acknowledgedLSN < lsn {
                if isStopped.load(ordering: .relaxed) { return }
                usleep(50)
            }
            acknowledged.withLock { $0[client] = number + 1 }
            if isStopped.load(ordering: .relaxed) { return }
            // Often enough to meet crashes, and seldom enough for the delay to set in.
            if client == 0 { usleep(40_000) }
        }
    }

    func check(_ disk: CrashFileSystem, has counts: [Int]) throws {
        let engine = try Engine.open(directory: "/db", fileSystem: disk, options: Self.options(.manual))
        let keys = Set(try engine.contents().map(\.key))
        for (client, count) in counts.enumerated() {
            #expect((0..<count).allSatisfy { keys.contains(Array("\(client)/\($0)".utf8)) }, "client \(client)")
        }
        try engine.close()
    }

    static func options(_ work: BackgroundWork) -> EngineOptions {
        var options = EngineOptions(memoryByteCount: 32 << 20)
        options.segmentByteCount = 64 << 10
        options.backgroundWork = work
        return options
    }
}

@Suite struct SlowDiskCrashTests {
    @Test func acknowledgedWritesSurviveCrashesAndAFailedSync() throws {
        var generator = SeededGenerator(seed: SeededGenerator.seed(default: 56))
        let (disk, workload) = (CrashFileSystem(), Workload())
        let files = FaultFileSystem(disk) { operation, path, _ in
            if operation == .sync, path.hasSuffix(".wal") { usleep(2_000) }
        }
        let engine = try Engine.open(directory: "/db", fileSystem: files, options: Workload.options(.threads))
        let clients = (0..<Workload.clientCount).map { client in NexaThread(name: "client") { workload.run(client, on: engine) } }
        var crashes: [(counts: [Int], disk: CrashFileSystem)] = []
        for _ in 0..<8 {
            let target = engine.acknowledgedLSN + 20 + LSN(generator.below(100))
            while engine.acknowledgedLSN < target { usleep(700) }
            let counts = workload.acknowledged.withLock { $0 }
            crashes.append((counts, disk.crashClone(keepUnsynced: [0, 0.5][generator.below(2)], seed: generator.next())))
        }
        #expect(engine.hasSlowSyncs)
        files.add(FaultRule(.sync, pathSuffix: ".wal", count: .max / 2, effect: .short(byteCount: 0, errno: EIO)))
        while engine.metrics().refusal == nil { usleep(1_000) }
        workload.isStopped.store(true, ordering: .relaxed)
        for client in clients { client.join() }
        #expect(engine.acknowledgedLSN < engine.newestLSN)
        crashes.append((workload.acknowledged.withLock { $0 }, disk.crashClone(keepUnsynced: 0, seed: generator.next())))
        try? engine.close()
        for crash in crashes { try workload.check(crash.disk, has: crash.counts) }
    }
}
