import NexaAggregation
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaTestKit
import NexaWire
import Testing

/// Batches of documents and columns of integers return what one row at a time returns, across
/// pauses, helpers and spills. `rig/differential/reports.py` compares their results with MongoDB's.
struct VectorizationTests {
    private enum Request {
        case query(filter: MessagePackValue, sort: MessagePackValue, projection: MessagePackValue)
        case pipeline(MessagePackValue)
    }

    private struct Way {
        var shape = DocumentShape.plain
        var budget = StepBudget()
        var byteCountMax = Int.max
        var helpers: TestHelpers.Mode?
    }

    private struct Outcome: Equatable {
        /// Encoded again, since the length of a header may depend on the fields that were dropped.
        var rows: [UInt8] = []
        var scannedCount = 0
        var error: String?
    }

    private static func documents(_ count: Int, noise: Double, _ random: inout SeededGenerator) -> [MessagePackValue] {
        let others: [MessagePackValue] = [.double(0.25), .null, TypedValue.decimal(Decimal128(Int128(7))).value]
        return (0..<count).map { place -> MessagePackValue in
            let number = Int64(place)
            var entries: [MessagePackValue.Entry] = (0..<30).map { field in
                let text = MessagePackValue.string(String(repeating: "t", count: random.below(field % 7 == 0 ? 300 : 4)))
                return .init("w" + String(repeating: "x", count: field + 3), field % 3 == 0 ? text : .int(number << field))
            }
            for name in ["p", "q"] {
                let value = random.chance(noise) ? others[random.below(others.count)] : .int(Int64(random.below(80_000)) - 900)
                entries.insert(.init(name, value), at: name == "p" ? 12 : 25)
            }
            entries += [.init("k", .int(number % 5)), .init("in", ["p": .int(number)]), .init("list", [1, .int(number % 3)])]
            let expiry = random.chance(0.1) ? "2001-01-01T00:00:00Z" : "2101-01-01T00:00:00Z"
            entries += [.init("until", .string(expiry)), .init("kind", .int(number % 2))]
            if random.chance(noise) { entries.append(.init("id", "own")) }
            if random.chance(noise) { entries.remove(at: random.below(entries.count)) }
            if random.chance(noise) { entries.shuffle(using: &random) }
            if random.chance(0.01), place > 40 { entries.append(.init("large", .string(String(repeating: "l", count: 5_000)))) }
            return .map([.init("_id", .int(number))] + entries)
        }
    }

    private static var requests: [Request] {
        let product: MessagePackValue = ["$multiply": ["$p", ["$subtract": [100, "$q"]]]]
        func group(by key: MessagePackValue) -> MessagePackValue {
            [
                "$group": [
                    "_id": key, "first": ["$first": "$q"], "sum": ["$sum": product], "all": ["$push": "$in.p"],
                    "mean": ["$avg": ["$add": ["$q", "$in.p", -3]]],
                ]
            ]
        }
        let late: MessagePackValue = ["$multiply": ["$in.p", .int(Int64.max / 500)]]
        return [
            .query(filter: ["q": ["$lt": 9_000]], sort: .null, projection: ["p": 1]),
            .query(filter: ["list": ["$elemMatch": ["$gt": 1]]], sort: ["_id": -1], projection: ["in.p": 1, "id": 1]),
            .query(filter: ["$expr": ["$lt": ["$p", "$q"]]], sort: ["k": 1], projection: ["q": 1]),
            .pipeline([group(by: .null)]), .pipeline([group(by: "$k")]),
            .pipeline([["$match": ["absent": nil, "k": ["$ne": 1]]], ["$unwind": "$list"], group(by: "$list")]),
            // Enough groups for `GroupBatch`.
            .pipeline([
                ["$set": ["n": ["$range": [0, 5]]]], ["$unwind": "$n"],
                ["$group": ["_id": ["$_id", "$n"], "sum": ["$sum": product], "rows": ["$sum": 1]]],
            ]),
            .pipeline([["$group": ["_id": "$_created_at", "ids": ["$push": "$id"], "k": ["$max": "$k"]]]]),
            .pipeline([["$match": ["k": 2]], ["$count": "rows"]]),
            .pipeline([["$group": ["_id": "$k", "overflow": ["$avg": late]]]]),
        ]
    }

    private func run(_ request: Request, _ way: Way, _ test: TestStore) throws -> (outcome: Outcome, isBatched: Bool) {
        let (things, output, helpers) = (try test.collection(), OutputBytes(), way.helpers.map(TestHelpers.init))
        test.worker.context = WorkContext(test.store.memory, .committed)
        test.worker.context.parallelism = helpers?.parallelism
        defer { helpers?.join() }
        func drain(_ read: some TriedRead, _ step: () throws -> StepOutcome) throws -> (Outcome, Bool) {
            do { while try step() != .done {} } catch let error as DocumentError { return (Outcome(error: error.message), true) }
            let (rows, scan) = (try output.values().flatMap { $0.encoded() }, try #require(read.triedScan))
            return (Outcome(rows: rows, scannedCount: scan.scannedCount), scan.isBatched)
        }
        switch request {
        case .query(let filter, let sort, let projection):
            let cursor = try test.makeQuery(filter, sort: sort, projection: projection, in: things) { $0.shape = way.shape }
            return try drain(cursor) {
                defer { cursor.park() }
                return try cursor.next(into: output, budget: way.budget).outcome
            }
        case .pipeline(let pipeline):
            let cursor = try withBytes(pipeline) { pipeline in
                var spec = AggregateSpec(pipeline: pipeline)
                (spec.atLeast, spec.stageByteCountMax, spec.shape) = (test.engine.appliedLSN, way.byteCountMax, way.shape)
                return try test.worker.makeAggregation(things, spec)
            }
            return try drain(cursor) {
                defer { cursor.park() }
                return try cursor.next(into: output, budget: way.budget).outcome
            }
        }
    }

    @Test(arguments: [0, 0.03, 0.6])
    func itChangesNoResult(noise: Double) throws {
        let seed = SeededGenerator.seed(default: 20_270_104)
        var random = SeededGenerator(seed: seed)
        let documents = Self.documents(700, noise: noise, &random)
        let (test, reference) = (try TestStore(), try TestStore(optimizations: Optimizations(disabling: [.vectorization])))
        for store in [test, reference] {
            let things = try store.collection()
            _ = try store.batch(documents: documents.enumerated().filter { $0.0 % 3 != 0 }.map(\.1), in: things)
            try store.engine.flush()
            _ = try store.batch(documents: documents.enumerated().filter { $0.0 % 3 == 0 }.map(\.1), in: things)
            try store.makeIndex(["keys": "until", "expire_after": 0, "filters": ["kind": 1]], of: things)
        }
        let short = StepBudget(documentCountMax: 7, nanoseconds: 0)
        var errorCount = 0
        for request in Self.requests {
            for shape in [DocumentShape.plain, .verbatim] {
                let (expected, isBatched) = try run(request, Way(shape: shape), reference)
                #expect(!isBatched || expected.error != nil)
                if expected.error != nil { errorCount += 1 }
                let ways = [
                    Way(shape: shape), Way(shape: shape, budget: short), Way(shape: shape, byteCountMax: 20_000),
                    Way(shape: shape, helpers: .inline), Way(shape: shape, budget: short, helpers: .threads),
                ]
                for way in ways {
                    let (outcome, isBatched) = try run(request, way, test)
                    #expect(outcome == expected, "seed \(seed), \(way), \(request)")
                    #expect(isBatched || way.helpers != nil, "seed \(seed), \(way), \(request)")
                }
            }
        }
        #expect(errorCount == 2)
        test.worker.context.finish()
        #expect(test.store.memory.counters.load.grantedByteCount == 0)
    }
}
