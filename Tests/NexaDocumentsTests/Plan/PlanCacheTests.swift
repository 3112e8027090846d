import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaTestKit
import NexaWire
import Testing

struct PlanCacheTests {
    private static let count = 2_400

    /// `a` has 4 documents for each value, and 800 for 0. `b` is unique, `c` has 10 for each value.
    private static func values(_ n: Int) -> (a: Int, b: Int, c: Int) { (n < 800 ? 0 : n / 4, n, n % 240) }
    private static func key(_ n: Int) -> String { "k\(10_000 + n * 7 % count)" }

    private func makeStore() throws -> (TestStore, Collection) {
        let test = try TestStore()
        let things = try test.collection()
        #expect(try test.build(test.createIndex(["a": 1], on: things, name: "a")) == .ready)
        #expect(try test.build(test.createIndex(["b": 1], on: things, name: "b", isUnique: true)) == .ready)
        let documents: [MessagePackValue] = (0..<Self.count).map { n in
            let (a, b, c) = Self.values(n)
            return ["_id": .string(Self.key(n)), "a": number(a), "b": number(b), "c": number(c)]
        }
        #expect(try test.batch(documents: documents, in: things).count == Self.count)
        try test.engine.flush()
        return (test, things)
    }

    private func number(_ value: Int) -> MessagePackValue { .int(Int64(value)) }

    private func indexName(_ plan: QueryPlan) -> String? {
        if case .indexes(let uses) = plan.access { uses.first?.name } else { nil }
    }

    @Test func aCachedEqualityOnACompoundIndexNeedsNoCursorWhileItsOrderHolds() throws {
        let (test, things) = try makeStore()
        try test.makeIndex(["name": "ca", "keys": ["c": 1, "a": -1]], of: things)
        func found(_ c: Int, direction: Int, limit: Int?) throws -> [String]? {
            let sort: MessagePackValue = ["a": number(direction)]
            for _ in 0..<2 { _ = try test.query(["c": 7], sort: sort, in: things) { $0.limit = limit } }
            return try test.find(["c": number(c)], sort: sort, projection: .null, in: things) { $0.limit = limit }?.map(\.id)
        }
        for (c, limit) in [(0, 3), (100, 8), (239, nil), (240, 3)] {
            let expected = (0..<Self.count).filter { Self.values($0).c == c }.map { (-Self.values($0).a, Self.key($0)) }.sorted(
                by: <)
            #expect(try found(c, direction: -1, limit: limit) == expected.prefix(limit ?? .max).map(\.1))
        }
        #expect(try found(0, direction: 1, limit: 3) == nil)
        _ = try test.batch(documents: [["c": 0, "a": [900, 901]]], in: things)
        #expect(try found(0, direction: -1, limit: 3) == nil)
    }

    @Test func aRepeatedShapeIsPlannedAgainOnlyForSkewedValuesOrANewIndex() throws {
        let (test, things) = try makeStore()
        func plan(a: Int, below b: Int) throws -> QueryPlan {
            try test.makeQuery(["a": number(a), "b": ["$lt": number(b)], "c": 1], in: things).plan
        }
        #expect(try !plan(a: 300, below: 2_000).isCached)
        let repeated = try plan(a: 400, below: 2_200)
        #expect(repeated.isCached && indexName(repeated) == "a")

        let skewed = try plan(a: 0, below: 3)
        #expect(!skewed.isCached && indexName(skewed) == "b")
        #expect(try plan(a: 0, below: 5).isCached)

        try test.makeIndex(["name": "c", "keys": ["c": 1]], of: things)
        #expect(try !plan(a: 0, below: 5).isCached)
    }

    @Test func cachedPlansReturnAndCountTheMatches() throws {
        let (test, things) = try makeStore()
        let seed = SeededGenerator.seed(default: 3)
        var random = SeededGenerator(seed: seed)
        var cachedCount = 0
        for _ in 0..<150 {
            let (value, width) = (random.chance(0.1) ? 0 : random.below(2_500), random.chance(0.8) ? 20 : 300)
            let filter: MessagePackValue
            let matches: [Int]
            switch random.below(4) {
            case 0: (filter, matches) = (["a": number(value / 4)], (0..<Self.count).filter { Self.values($0).a == value / 4 })
            case 1: (filter, matches) = (["b": number(value)], value < Self.count ? [value] : [])
            case 2:
                filter = ["b": ["$gte": number(value), "$lt": number(value + width)]]
                matches = (value..<value + width).filter { $0 < Self.count }
            default:
                filter = ["a": number(value / 4), "b": ["$gte": number(value)]]
                matches = (0..<Self.count).filter { Self.values($0).a == value / 4 && $0 >= value }
            }
            if try test.makeQuery(filter, in: things).plan.isCached { cachedCount += 1 }
            #expect(try test.count(filter, in: things) == matches.count, "seed \(seed): \(filter)")
            let all = try test.query(filter, in: things, budget: StepBudget(documentCountMax: 7)).map(\.id)
            #expect(all.sorted() == matches.map(Self.key).sorted(), "seed \(seed): \(filter)")
            let last = try test.query(filter, sort: ["b": -1], in: things) { $0.limit = 3 }.map(\.id)
            #expect(last == matches.reversed().prefix(3).map(Self.key), "seed \(seed): \(filter)")
        }
        #expect(cachedCount > 50)
    }
}
