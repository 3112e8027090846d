import Foundation
import NexaStorage
import NexaSystem
import NexaTestKit
import NexaWorkspace
import Synchronization
import Testing

/// Workspaces and validation, against a dictionary and a list of the keys written.
@Suite struct TransactionTests {
    private func begin(_ engine: Engine) -> Workspace {
        Workspace(engine.makeSnapshot(atLeast: engine.appliedLSN), microseconds: 0, reads: ReadSet(byteCountMax: .max)) { _ in
            true
        }
    }

    private func validate(_ workspace: Workspace, _ engine: Engine, mayBlock: Bool = true) throws -> Validation {
        try Validation(engine, KeyIntervals(workspace.reads!.all), after: workspace.snapshot.lsn, mayBlock: mayBlock)
    }

    private func get(_ key: String, _ view: TransactionView, _ engine: Engine) throws -> String? {
        let reader = engine.makeReader(for: Snapshot(view))
        return try Array(key.utf8).withUnsafeBytes { key in
            try reader.get(key, at: .max).map { String(decoding: $0.bytes, as: UTF8.self) }
        }
    }

    /// Stops at the last entry that it returns.
    private func scan(_ range: Range<String>, limit: Int, isReverse: Bool = false, _ view: TransactionView, _ engine: Engine)
        throws -> [String]
    {
        let entries = engine.makeReader(for: Snapshot(view)).makeIterator(
            lowerBound: Array(range.lowerBound.utf8), upperBound: Array(range.upperBound.utf8), at: .max)
        var found: [String] = []
        try isReverse ? Array("z".utf8).withUnsafeBytes(entries.seek(below:)) : entries.seekToFirst()
        while entries.isValid {
            found.append(String(decoding: entries.key, as: UTF8.self) + "=" + String(decoding: entries.value, as: UTF8.self))
            if found.count == limit { break }
            try isReverse ? entries.prev() : entries.next()
        }
        return found
    }

    @Test(arguments: 1...4) func readsAndConflictsAreThoseOfTheModel(seed: Int) throws {
        var random = SeededGenerator(seed: UInt64(seed))
        let engine = try Engine.open(directory: "/db", fileSystem: CrashFileSystem(), options: smallOptions())
        var stored: [String: String] = [:]
        var outcomes: Set<Bool> = []
        func anyKey() -> String { "k\(100 + random.below(60))" }
        func anyRange() -> Range<String> {
            let start = 100 + random.below(60)
            return "k\(start)"..<"k\(start + 1 + random.below(8))"
        }
        for round in 0..<150 {
            let workspace = begin(engine)
            var (seen, own): ([String: String], Set<String>) = (stored, [])
            var earlier = (view: workspace.view, seen: seen, own: own)
            var (reads, written): ([(String) -> Bool], Set<String>) = ([], [])
            for step in 0..<random.below(14) {
                let (key, value) = (anyKey(), random.chance(0.3) ? nil : "\(round).\(step)")
                let current = random.chance(0.3) ? earlier : (view: workspace.latest, seen: seen, own: own)
                switch random.below(9) {
                case 0:
                    #expect(try get(key, current.view, engine) == current.seen[key])
                    if !current.own.contains(key) { reads.append { $0 == key } }
                case 1, 2:
                    let (range, limit) = (anyRange(), 1 + random.below(6))
                    let isReverse = random.chance(0.5)
                    let precedes: (String, String) -> Bool = isReverse ? (>) : (<)
                    let keys = current.seen.keys.filter(range.contains).sorted(by: precedes).prefix(limit)
                    #expect(
                        try scan(range, limit: limit, isReverse: isReverse, current.view, engine)
                            == keys.map { "\($0)=\(current.seen[$0]!)" })
                    reads.append { range.contains($0) && (keys.count < limit || !precedes(keys.last!, $0)) }
                case 3, 4:
                    let batch = WriteBatch()
                    if let value { batch.put(key, value) } else { batch.delete(key) }
                    workspace.apply(batch)
                    seen[key] = value
                    own.insert(key)
                    if random.chance(0.3) { earlier = (workspace.view, seen, own) }
                case 5, 6, 7:
                    // A tombstone that hides nothing may be compacted away, so only present keys are deleted.
                    guard value != nil || stored[key] != nil, !written.contains(key) else { continue }
                    try engine.writeDurably { if let value { $0.put(key, value) } else { $0.delete(key) } }
                    stored[key] = value
                    written.insert(key)
                default:
                    try engine.flush()
                    if random.chance(0.5) { try engine.compactAll() }
                }
            }
            let conflicts = written.filter { key in reads.contains { $0(key) } }
            let found = try validate(workspace, engine).conflict.map { String(decoding: $0.key, as: UTF8.self) }
            #expect(found.map(conflicts.contains) ?? conflicts.isEmpty, "round \(round): \(found ?? "none") of \(conflicts)")
            outcomes.insert(conflicts.isEmpty)
        }
        #expect(outcomes == [true, false])
    }

    /// Some taken keys are put back, behind the head of the queue. An older view still sees its own
    /// state.
    @Test(arguments: [false, true]) func drainingAQueueSkipsFewDeletesAndKeepsTheReadSetSmall(isReverse: Bool) throws {
        let engine = try Engine.open(directory: "/db", fileSystem: CrashFileSystem(), options: smallOptions())
        var random = SeededGenerator(seed: 5)
        func key(_ rank: Int) -> String { "k\(isReverse ? 9000 - rank : 1000 + rank)" }
        let count = 1000
        try engine.writeDurably { for rank in 0..<count / 2 { $0.put(key(2 * rank), "") } }
        let workspace = begin(engine)
        func apply(_ fill: (WriteBatch) -> Void) {
            let batch = WriteBatch()
            fill(batch)
            workspace.apply(batch)
        }
        apply { for rank in 0..<count / 2 { $0.put(key(2 * rank + 1), "") } }
        var (next, skipped, taken) = (0, 0, 0)
        var returned: Int?
        var earlier = (view: workspace.view, first: 0)
        while next < count {
            let rank = returned ?? next
            let entries = engine.makeReader(for: Snapshot(workspace.view)).makeIterator(
                lowerBound: Array("k".utf8), upperBound: Array("l".utf8), at: .max)
            try isReverse ? Array("l".utf8).withUnsafeBytes(entries.seek(below:)) : entries.seekToFirst()
            try #require(entries.isValid && String(decoding: entries.key, as: UTF8.self) == key(rank))
            skipped += entries.deletedCount
            taken += 1
            if random.chance(0.03) {
                #expect(try scan("k"..<"l", limit: 1, isReverse: isReverse, earlier.view, engine) == [key(earlier.first) + "="])
                earlier = (workspace.view, rank)
            }
            apply { $0.delete(key(rank)) }
            if returned == nil { next += 1 }
            returned = random.chance(0.05) ? random.below(next) : nil
            if let returned { apply { $0.put(key(returned), "") } }
        }
        // Without empty ranges it would be 500 for each.
        #expect(skipped < 30 * taken)
        #expect(workspace.reads!.all.count < 200)
        try engine.writeDurably { $0.put(key(count), "") }
        #expect(try validate(workspace, engine).conflict == nil)
        try engine.writeDurably { $0.put(key(count - 1), "") }
        #expect(try validate(workspace, engine).conflict != nil)
    }

    @Test(arguments: [false, true]) func aRangeDeleteConflictsWithWhatItCovers(isFlushed: Bool) throws {
        let engine = try Engine.open(directory: "/db", fileSystem: CrashFileSystem(), options: smallOptions())
        try engine.writeDurably { for key in ["a", "c", "e"] { $0.put(key, "") } }
        let (inside, outside) = (begin(engine), begin(engine))
        _ = (try get("c", inside.latest, engine), try get("e", outside.latest, engine))
        try engine.writeDurably { $0.deleteRange("b", "e") }
        if isFlushed { try engine.flush() }
        #expect(try validate(inside, engine).conflict != nil)
        #expect(try validate(outside, engine).conflict == nil)
    }

    @Test func aWriteThatIsStillBeingAppliedFailsTheCommit() throws {
        let stall = Stall()
        defer { stall.open() }
        let engine = try Engine.open(directory: "/db", fileSystem: CrashFileSystem(), options: smallOptions())
        let workspace = begin(engine)
        _ = try scan("slow"..<"slox", limit: 1, workspace.latest, engine)
        // This watch is called before that of the validation.
        let watch = engine.watch(prefix: 0x736C_6F77) { _, _ in stall.pass() }
        let batch = WriteBatch()
        batch.put("mine", "")
        batch.validation = try validate(workspace, engine)
        let writer = NexaThread(name: "writer") { _ = try? engine.write { $0.put("slow-phantom", "") } }
        try #require(stall.awaitCall())
        #expect(batch.validation?.conflict == nil)
        #expect(throws: StorageError.wouldBlock) { try engine.commit(batch, durability: .os, mayBlock: false) }
        stall.open()
        #expect(throws: StorageError.conflict) { try engine.commit(batch, durability: .os) }
        writer.join()
        #expect(engine.newestLSN == 1)
        withExtendedLifetime(watch) {}
    }

    /// Each transaction inserts a key only if a range is empty, or deletes the one that it finds.
    @Test func concurrentCommitsNeverBothFindARangeEmpty() throws {
        var options = smallOptions()
        options.backgroundWork = .threads
        let engine = try Engine.open(directory: "/db", fileSystem: CrashFileSystem(), options: options)
        let mostSeen = Atomic(0)
        let threads = (0..<3).map { thread in
            NexaThread(name: "transactions") {
                for round in 0..<400 {
                    let workspace = begin(engine)
                    let found = try! scan("a"..<"b", limit: 9, workspace.latest, engine)
                    mostSeen.max(found.count, ordering: .relaxed)
                    let batch = WriteBatch()
                    if let entry = found.first {
                        batch.delete(String(entry.dropLast()))
                    } else {
                        batch.put("a\(thread)-\(round % 5)", "")
                    }
                    batch.validation = try! validate(workspace, engine)
                    _ = try? engine.commit(batch, durability: .os)
                }
            }
        }
        for thread in threads { thread.join() }
        #expect(mostSeen.load(ordering: .relaxed) == 1)
        try engine.close()
    }

    @Test func aLargeWriteSetStaysOrdered() {
        var random = SeededGenerator(seed: 36)
        let set = WriteSet()
        var model: [[UInt8]: [UInt8]] = [:]
        for version in WriteSet.Version(1)...3_000 {
            let (key, value) = (random.bytes(1 + random.below(2)), random.bytes(random.chance(0.01) ? 3_000 : random.below(40)))
            key.withUnsafeBytes { key in value.withUnsafeBytes { set.insert(key, value: $0, note: $0, version: version) } }
            if version <= 2_000 { model[key] = value }
        }
        let first = [UInt8]().withUnsafeBytes { set.first(from: $0, at: 2_000) }
        let entries = Array(sequence(first: first!) { set.next(after: $0, at: 2_000) })
        #expect(entries.map { Array($0.key) } == model.keys.sorted { $0.lexicographicallyPrecedes($1) })
        #expect(entries.allSatisfy { model[Array($0.key)] == Array($0.value) })
        withExtendedLifetime(set) {}
    }

    @Test func aCommitReleasesTheGateForAWatcherThatNeedsIt() throws {
        let engine = try Engine.open(directory: "/db", fileSystem: CrashFileSystem(), options: smallOptions())
        let (entered, proceed, finished) = (DispatchSemaphore(value: 0), DispatchSemaphore(value: 0), DispatchGroup())
        let watch = engine.watch(prefix: 0x6B6B_6B6B) { _, _ in
            entered.signal()
            proceed.wait()
        }
        let validation = try validate(begin(engine), engine)
        for key in ["kkkk", "other"] {
            finished.enter()
            Thread.detachNewThread {
                let batch = WriteBatch()
                batch.put(key, "value")
                if key == "other" {
                    batch.validation = validation
                    entered.signal()
                }
                _ = try! engine.commit(batch, durability: .os)
                finished.leave()
            }
            entered.wait()
        }
        // Each of these takes the gate, while the second commit waits for the first.
        for _ in 0..<20_000 { _ = engine.watch(prefix: 1) { _, _ in } }
        proceed.signal()
        finished.wait()
        #expect(try get("other", begin(engine).view, engine) == "value")
        withExtendedLifetime(watch) {}
    }
}
