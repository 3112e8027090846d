import NexaAggregation
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaTestKit
import NexaWire
import Synchronization
import Testing

/// Helpers that are always available, whatever the machine's load.
final class TestHelpers: HelperThreads {
    enum Mode: CaseIterable {
        /// The caller scans the morsels at once, so helpers are certain to take part.
        case inline
        /// They race with the request's thread, which interrupts some of them.
        case threads
    }

    private let mode: Mode
    private let threads = Mutex<[NexaThread]>([])
    let morselCount = Atomic<Int>(0)

    init(_ mode: Mode) { self.mode = mode }

    var parallelism: Parallelism {
        var parallelism = Parallelism(self, helperCountMax: 2)
        (parallelism.serialDocumentCount, parallelism.morselDocumentCount) = (1, 40)
        return parallelism
    }

    var isAvailable: Bool { true }

    func start(_ step: @escaping @Sendable () -> Bool) {
        let run: @Sendable () -> Void = { while step() { self.morselCount.add(1, ordering: .relaxed) } }
        if mode == .inline { run() } else { threads.withLock { $0.append(NexaThread(name: "helper", run)) } }
    }

    func report(isContended: Bool) {}

    func join() { while let thread = threads.withLock({ $0.popLast() }) { thread.join() } }
}

struct ParallelScanTests {
    /// All that a client can see of a request.
    private struct Outcome: Equatable {
        var bytes: [UInt8] = []
        var counts: [Int] = []
        var error: String?
    }

    private enum Request {
        case query(filter: MessagePackValue, sort: MessagePackValue = .null, limit: Int? = nil)
        case pipeline(MessagePackValue, byteCountMax: Int = .max, hint: String? = nil)
    }

    private func replace(_ documents: [MessagePackValue], _ things: Collection, _ test: TestStore) throws {
        for document in documents where try test.read(document.id, in: things) != nil {
            _ = try test.delete(document.id, in: things)
        }
        _ = try test.batch(documents: documents, in: things)
    }

    /// Versions and deletions in a level, in L0 and in the memtable.
    private func filled(_ test: TestStore, _ random: inout SeededGenerator) throws -> Collection {
        let things = try test.collection()
        for round in 0..<3 {
            let documents = (0..<1_200).filter { round == 0 ? $0 < 900 : $0 % 4 == round || $0 > 1_000 }.map { number in
                var entries = RandomDocuments.document(String(10_000 + number), &random).mapValue ?? []
                // Sums of such numbers depend on their order.
                let float = Double(random.below(1 << 30)) / 7 * [1e-9, 1, -1e12, 1e12][random.below(4)]
                entries += [.init("n", .int(Int64(number))), .init("f", .double(float))]
                entries.append(.init("text", .string(String(repeating: "w\(number) ", count: 30))))
                return MessagePackValue.map(entries)
            }
            try replace(documents, things, test)
            for _ in 0..<20 { _ = try test.delete(String(10_000 + random.below(1_200)), in: things) }
            if round < 2 { try test.engine.flush() }
            if round == 0 { try test.engine.compactAll() }
        }
        return things
    }

    /// `between` runs after each step, and returns whether the cursor is parked then.
    private func run(
        _ request: Request, _ things: Collection, _ test: TestStore, _ helpers: TestHelpers?,
        between: () throws -> Bool = { false }
    ) throws -> Outcome {
        // As in a node, a request has its own context, which no earlier one has made back off.
        test.worker.context = WorkContext(test.store.memory, .committed)
        test.worker.context.parallelism = helpers?.parallelism
        defer { helpers?.join() }
        let (output, budget) = (OutputBytes(), StepBudget(documentCountMax: 7, nanoseconds: 0))
        var outcome = Outcome()
        do {
            switch request {
            case .query(let filter, let sort, let limit):
                let cursor = try test.makeQuery(filter, sort: sort, in: things) { spec in
                    spec.limit = limit
                    spec.shape = .addsRevision
                }
                while try cursor.next(into: output, budget: budget).outcome != .done { if try between() { cursor.park() } }
                outcome.counts = [cursor.scannedCount, cursor.matchedCount]
            case .pipeline(let pipeline, let byteCountMax, let hint):
                let cursor = try withBytes(pipeline) { pipeline in
                    var spec = AggregateSpec(pipeline: pipeline)
                    spec.hint = hint
                    (spec.atLeast, spec.stageByteCountMax, spec.shape) = (test.engine.appliedLSN, byteCountMax, .plain)
                    return try test.worker.makeAggregation(things, spec)
                }
                while try cursor.next(into: output, budget: budget).outcome != .done { if try between() { cursor.park() } }
                outcome.counts = [cursor.scannedCount]
            }
        } catch let error as DocumentError {
            outcome.error = error.message
        }
        outcome.bytes = Array(output.bytes)
        return outcome
    }

    private static func group(by key: MessagePackValue) -> MessagePackValue {
        [
            "$group": [
                "_id": key, "sum": ["$sum": "$f"], "deviation": ["$stdDevPop": "$f"], "min": ["$min": "$b"],
                "first": ["$first": "$c"], "last": ["$last": "$id"], "all": ["$push": "$n"], "set": ["$addToSet": "$d"],
            ]
        ]
    }

    private static let rare: MessagePackValue = ["n": ["$mod": [9, 0]]]

    private static var requests: [Request] {
        let late: MessagePackValue = ["$divide": [1, ["$subtract": ["$n", 1_100]]]]
        let large: MessagePackValue = ["$concat": .array(Array(repeating: "$text", count: 40))]
        return [
            .query(filter: ["text": ["$regex": "W1.7 ", "$options": "i"]], limit: 0),
            .query(filter: rare), .query(filter: rare, limit: 90), .query(filter: rare, sort: ["a": -1]),
            .query(filter: ["_id": ["$gt": "10100", "$lte": "11050"], "n": ["$mod": [7, 1]]]),
            .query(filter: .null, sort: ["a": 1, "_rev": -1], limit: 10), .query(filter: .null, sort: ["n": -1], limit: 3),
            .pipeline([group(by: "$a")]), .pipeline([group(by: ["$mod": ["$n", 300]])], byteCountMax: 30_000),
            .pipeline([["$unwind": ["path": "$b", "includeArrayIndex": "c"]], ["$match": ["d": ["$ne": 1]]], group(by: "$c")]),
            .pipeline([["$sort": ["a": 1]], ["$limit": 10]]), .pipeline([["$unwind": "$a"], ["$count": "rows"]]),
            .pipeline([["$match": rare], ["$project": ["n": 1]], ["$skip": 5], ["$limit": 80]]),
            .pipeline([["$group": ["_id": "$$NOW", "count": ["$sum": 1]]], ["$unset": "_id"]]),
            // An error in a row that one thread never evaluates, then one that it does.
            .pipeline([["$group": ["_id": .null, "first": ["$first": late]]]]),
            .pipeline([["$set": ["x": late]], group(by: "$a")]),
            // More records than a morsel holds.
            .pipeline([["$group": ["_id": "$a", "last": ["$last": large]]]]),
        ]
    }

    @Test(arguments: [1, 2] as [UInt64])
    func helpersChangeNoResult(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let test = try TestStore()
        let things = try filled(test, &random)
        let filters = (0..<3).map { _ in RandomDocuments.filter(&random, depth: 2) }
        let randomRequests: [Request] = filters.flatMap { filter -> [Request] in
            [.query(filter: filter, limit: 0), .pipeline([["$match": filter], Self.group(by: "$b.a")])]
        }
        var errorCount = 0
        for request in Self.requests + randomRequests {
            let expected = try run(request, things, test, nil)
            if expected.error != nil { errorCount += 1 }
            for mode in TestHelpers.Mode.allCases {
                let helpers = TestHelpers(mode)
                let outcome = try run(request, things, test, helpers) { random.chance(0.05) }
                #expect(outcome == expected, "seed \(seed), \(mode), \(request)")
                let morselCount = helpers.morselCount.load(ordering: .relaxed)
                #expect(morselCount > 0 || mode == .threads, "no helper for \(request)")
            }
        }
        #expect(errorCount == 1)
        test.worker.context.finish()
        #expect(test.store.memory.counters.load.grantedByteCount == 0)
    }

    @Test(arguments: TestHelpers.Mode.allCases, [0, 64 << 10, 8 << 20])
    func helpersFetchTheDocumentsOfAnIndexRange(mode: TestHelpers.Mode, cacheByteCount: Int) throws {
        var random = SeededGenerator(seed: 4)
        var options = EngineOptions.documents(memoryByteCount: 64 << 20)
        (options.segmentByteCount, options.cacheByteCount) = (1 << 20, cacheByteCount)
        let disk = CrashFileSystem()
        disk.hasPageCache = true
        let test = try TestStore(fileSystem: disk, options: options)
        let things = try test.collection()
        try test.makeIndex(["keys": "n"], of: things)
        func id(_ number: Int) -> String { String(10_000 + number * 617 % 1_501) }
        // A few do not fit among a helper's copies.
        func text(_ number: Int) -> MessagePackValue {
            .string(String(repeating: "w\(number) ", count: number % 400 == 399 ? 8_000 : 9))
        }
        _ = try test.batch(
            documents: (0..<1_500).map { ["_id": .string(id($0)), "n": .int(Int64($0)), "text": text($0)] }, in: things)
        try test.engine.flush()
        let helpers = TestHelpers(mode)
        var remaining = 1_500
        let outcome = try run(
            .pipeline([["$sort": ["n": 1]], ["$project": ["_id": 0, "text": 1]]], hint: "n_1"), try test.collection(), test,
            helpers
        ) {
            remaining -= 1
            _ = try test.delete(id(max(remaining, 0)), in: things)
            return random.chance(0.01)
        }
        #expect(outcome.bytes == (0..<1_500).flatMap { (["text": text($0)] as MessagePackValue).encoded() })
        #expect(helpers.morselCount.load(ordering: .relaxed) > 0 || mode == .threads)
        test.worker.context.finish()
        #expect(test.store.memory.counters.load.grantedByteCount == 0)
    }

    @Test func helpersReadTheSnapshotOfTheRequest() throws {
        var random = SeededGenerator(seed: 3)
        let test = try TestStore()
        let things = try filled(test, &random)
        let request = Request.pipeline([Self.group(by: "$a")])
        let expected = try run(request, things, test, nil)
        var stepCount = 0
        let outcome = try run(request, things, test, TestHelpers(.inline)) {
            stepCount += 1
            _ = try test.delete(String(11_199 - stepCount), in: things)
            _ = try test.batch(documents: [["_id": .string("\(11_000 - stepCount)x"), "n": 1]], in: things)
            if stepCount == 5 { try test.engine.compactAll() }
            return false
        }
        #expect(stepCount > 5 && outcome == expected)
    }

    @Test(arguments: TestHelpers.Mode.allCases)
    func anIndexIsBuiltBesideWrites(mode: TestHelpers.Mode) throws {
        var random = SeededGenerator(seed: 5)
        let test = try TestStore()
        let things = try filled(test, &random)
        let index = try test.createIndex(["a": 1, "n": -1], on: things, filter: ["n": ["$ne": 700]])
        let helpers = TestHelpers(mode)
        let build = try IndexBuild(test.store, index, parallelism: helpers.parallelism)
        while try !build.step() {
            // Some of these documents are in morsels that a helper has scanned already.
            for _ in 0..<20 {
                try replace([RandomDocuments.document(String(10_000 + random.below(1_200)), &random)], things, test)
                _ = try test.delete(String(10_000 + random.below(1_200)), in: things)
            }
        }
        helpers.join()
        let morselCount = helpers.morselCount.load(ordering: .relaxed)
        #expect(index.state == .ready && (morselCount > 0 || mode == .threads))
        #expect(try index.isMultikey(test.engine.makeReader(), at: .max))
        try test.checkIndexes(of: things)
        #expect(test.store.memory.counters.load.grantedByteCount == build.memory.context.memoryByteCount)
    }

    @Test func aCancelledRequestReleasesItsMemory() throws {
        var random = SeededGenerator(seed: 4)
        let test = try TestStore()
        let things = try filled(test, &random)
        let outcome = try run(.pipeline([Self.group(by: "$a")]), things, test, TestHelpers(.threads)) {
            if test.worker.context.memoryByteCount > 0 { test.worker.context.cancel() }
            return false
        }
        #expect(outcome.error == "The request was cancelled")
        test.worker.context.finish()
        #expect(test.store.memory.counters.load.grantedByteCount == 0)
    }
}
