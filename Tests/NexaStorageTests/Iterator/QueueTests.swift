// Readers seek past ranges that earlier readers found empty, and never past a key that they should see.

import NexaStorage
import NexaSystem
import NexaTestKit
import Synchronization
import Testing

@Suite struct QueueTests {
    enum Order: CaseIterable {
        case ascending, descending, random
    }

    private func open(threads: Bool = false) throws -> Engine {
        var options = smallOptions()
        options.memTableByteCount = 256 << 10
        if threads { options.backgroundWork = .threads }
        return try Engine.open(directory: "/db", fileSystem: CrashFileSystem(), options: options)
    }

    private static func key(_ number: Int) -> [UInt8] { Array("jobs\(1_000_000 + number)".utf8) }

    private static func jobs(_ engine: Engine, at lsn: LSN) -> EngineIterator {
        engine.makeReader().makeIterator(lowerBound: Array("jobs".utf8), upperBound: Array("jobt".utf8), at: lsn)
    }

    @Test(arguments: Order.allCases, [0, 300]) func takingTheFirstJobSkipsFewDeletions(order: Order, backlog: Int) throws {
        let engine = try open()
        var generator = SeededGenerator(seed: 3)
        var waiting: Set<Int> = []
        var skipped = 0
        for round in 0..<backlog + 3000 {
            let number = order == .ascending ? round : order == .descending ? 900_000 - round : generator.below(900_000)
            try engine.write { $0.put(Self.key(number), [1]) }
            waiting.insert(number)
            guard round >= backlog else { continue }
            let jobs = Self.jobs(engine, at: engine.appliedLSN)
            try jobs.seekToFirst()
            let first = try #require(waiting.min())
            try #require(jobs.isValid && Array(jobs.key) == Self.key(first))
            try jobs.next()
            skipped += jobs.deletedCount
            try engine.write { $0.delete(Self.key(first)) }
            waiting.remove(first)
        }
        // Without empty ranges it would be hundreds for each round.
        #expect(skipped < 3000 * 30)
        try engine.close()
    }

    @Test func readingBackwardPassesAnEmptyRangeWithOneSeek() throws {
        let engine = try open()
        for number in 0..<1500 { try engine.write { $0.put(Self.key(number), [1]) } }
        let snapshot = engine.makeSnapshot(atLeast: engine.appliedLSN)
        for number in 1..<1500 { try engine.write { $0.delete(Self.key(number)) } }
        func read(at lsn: LSN) throws -> (count: Int, deleted: Int) {
            let (entries, deleted) = try engine.reversedContents(at: lsn, from: Array("jobs".utf8), to: Array("jobt".utf8))
            return (entries.count, deleted)
        }
        #expect(try read(at: engine.appliedLSN) == (1, 1499))
        let again = try read(at: engine.appliedLSN)
        #expect(again.count == 1 && again.deleted <= 3)
        #expect(try read(at: snapshot.lsn) == (1500, 0))
        try engine.close()
    }

    /// Mostly deleted keys of three collections, read at old and new positions.
    @Test(arguments: [1, 2, 3] as [UInt64]) func readersSeeExactlyTheirState(seed: UInt64) throws {
        let test = try MaintainedEngine()
        let engine = test.engine
        var generator = SeededGenerator(seed: SeededGenerator.seed(default: seed))
        func key(_ number: Int) -> [UInt8] { Array("col\(number / 100)\(100 + number % 100)".utf8) }
        var live: Set<Int> = []
        var snapshots: [(snapshot: Snapshot, live: Set<Int>)] = []
        for _ in 0..<TestScale.count(6000, small: 1500) {
            let number = generator.below(300)
            switch generator.below(200) {
            case 0..<110:
                try engine.write { $0.put(key(number), generator.bytes(60)) }
                live.insert(number)
                if live.count > 8 {
                    let gone = live.sorted()[generator.below(live.count)]
                    try engine.write { $0.delete(key(gone)) }
                    live.remove(gone)
                }
            case 110:
                try engine.write { $0.deleteRange(key(number), key(number + 120)) }
                live = live.filter { !(number..<number + 120).contains($0) }
            case 111: try engine.flush()
            case 112: try engine.compactAll()
            case 113: try test.pass(seconds: 6)
            case 114..<118: snapshots.append((engine.makeSnapshot(atLeast: engine.appliedLSN), live))
            case 118..<123 where !snapshots.isEmpty: snapshots.remove(at: generator.below(snapshots.count)).snapshot.release()
            case 123..<130: engine.flushLogInline()
            default:
                let states = snapshots.map { ($0.snapshot.lsn, $0.live) } + [(engine.appliedLSN, live)]
                let (lsn, expected) = states[generator.below(states.count)]
                let range = generator.chance(0.3) ? 0..<300 : number..<number + generator.below(200)
                let isWhole = range == 0..<300
                let (lower, upper) = isWhole ? (nil, nil) : (key(range.lowerBound), key(range.upperBound)) as ([UInt8]?, [UInt8]?)
                let found =
                    generator.chance(0.5)
                    ? try engine.contents(at: lsn, from: lower, to: upper)
                    : try engine.reversedContents(at: lsn, from: lower, to: upper ?? [0xFF]).entries.reversed()
                try #require(found.map(\.key) == expected.filter(range.contains).sorted().map(key))
            }
        }
        try engine.verify()
        try engine.close()
    }

    /// Each thread has one job at a time, at a random place among the deletions of all.
    @Test func concurrentWritersFindTheirOwnJobs() throws {
        let engine = try open(threads: true)
        let failures = Mutex<[String]>([])
        let threads = (0..<3).map { thread in
            NexaThread(name: "queue") {
                var generator = SeededGenerator(seed: UInt64(thread))
                do {
                    for _ in 0..<TestScale.count(5000, small: 700) {
                        let key = Self.key(generator.below(2000) * 3 + thread)
                        let snapshot = engine.makeSnapshot(atLeast: try engine.write(.os) { $0.put(key, [1]) })
                        let jobs = Self.jobs(engine, at: snapshot.lsn)
                        try jobs.seekToFirst()
                        var isFound = false
                        while jobs.isValid {
                            isFound = isFound || Array(jobs.key) == key
                            try jobs.next()
                        }
                        if !isFound { failures.withLock { $0.append("missed \(key) at LSN \(snapshot.lsn)") } }
                        try engine.write(.os) { $0.delete(key) }
                    }
                } catch {
                    failures.withLock { $0.append("\(error)") }
                }
            }
        }
        for thread in threads { thread.join() }
        let found: [String] = failures.withLock { $0 }
        #expect(found == [])
        try engine.close()
    }
}
