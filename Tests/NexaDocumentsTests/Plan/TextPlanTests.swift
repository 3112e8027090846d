import NexaAggregation
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaTestKit
import NexaTextIndex
import NexaWire
import Testing

/// `$text` in the filters of requests, under each access path.
struct TextPlanTests {
    private let test: TestStore
    private let things: Collection
    private let textIndex: QueryPlan.Access = .textIndex("title_text_body_text")

    /// All 600 documents have `w1`, every third `w3`, and every hundredth `w100`.
    init() throws {
        test = try TestStore()
        things = try test.collection()
        let documents = (0..<600).map { n in (Self.key(n), WordDocument(body: [1, 3, 100].filter { n % $0 == 0 }, group: n % 20))
        }
        try test.write(Dictionary(uniqueKeysWithValues: documents), to: things)
    }

    private static func key(_ number: Int) -> String { "k\(1000 + number)" }

    private func filter(_ search: String, _ others: MessagePackValue = [:]) -> MessagePackValue {
        .map([.init("$text", ["$search": .string(search)])] + (others.mapValue ?? []))
    }

    private func run(_ filter: MessagePackValue, sort: MessagePackValue = .null, limit: Int? = nil, hint: String? = nil) throws
        -> (keys: [String], cursor: QueryCursor)
    {
        let cursor = try test.makeQuery(filter, sort: sort, in: things) { ($0.limit, $0.hint) = (limit, hint) }
        let output = OutputBytes()
        while try cursor.next(into: output, budget: StepBudget(documentCountMax: 7, nanoseconds: 0)).outcome != .done {
            cursor.park()
        }
        return (try output.values().map(\.id), cursor)
    }

    private func aggregate(_ pipeline: MessagePackValue) throws -> (rows: [MessagePackValue], plan: QueryPlan?) {
        let cursor = try withBytes(pipeline) { pipeline in
            var spec = AggregateSpec(pipeline: pipeline)
            spec.atLeast = test.engine.appliedLSN
            return try test.worker.makeAggregation(things, spec)
        }
        let output = OutputBytes()
        while try cursor.next(into: output, budget: StepBudget()).outcome != .done {}
        return (try output.values(), cursor.searchPlan)
    }

    @Test func needsATextIndexButNotAReadyOne() throws {
        let error = errorOf { _ = try run(filter("w100")) }
        #expect(error?.code == .noSuchIndex && error?.message.contains("no text index") == true)
        let upkeep = try test.createTextIndex(on: things)
        for access in [.collection, textIndex] {
            let (keys, cursor) = try run(filter("w100"))
            #expect(keys == ["k1000", "k1100", "k1200", "k1300", "k1400", "k1500"])
            #expect(cursor.plan.access == access)
            try upkeep.settle()
        }
    }

    @Test func choosesTheCheaperIndex() throws {
        try test.createTextIndex(on: things).settle()
        try test.makeIndex(["name": "group", "keys": "group"], of: things)
        #expect(try run(filter("w100", ["group": 0])).cursor.scannedCount == 6)
        let selective = try run(filter("w1", ["group": 0])).cursor
        #expect(selective.scannedCount == 30, "\(selective.plan)")
        #expect(try run(filter("w1"), sort: "group", limit: 2).cursor.plan.order == .index)
        #expect(try run(filter("w1", ["_id": "k1001"])).cursor.plan.access == .keys(1))
        #expect(try run(filter("w1", ["group": 0]), hint: "title_text_body_text").cursor.plan.access == textIndex)
        #expect(try run(filter("w100"), hint: "none").cursor.plan.access == .collection)
        #expect(errorOf { _ = try run([:], hint: "title_text_body_text") }?.message.contains("is a text index") == true)
        #expect(try run(["$or": [filter("w100"), ["group": 1]]]).keys.count == 36)
    }

    @Test func countsWithoutReadingDocuments() throws {
        try test.createTextIndex(on: things).settle()
        let cursor = try run(filter("w3 -w100"), limit: 0).cursor
        #expect(cursor.matchedCount == 198)
        #expect(cursor.scannedCount == 0)
    }

    @Test func keepsToTheKeyRange() throws {
        try test.createTextIndex(on: things).settle()
        let (keys, cursor) = try run(filter("w3", ["_id": ["$gte": "k1003", "$lt": "k1012"]]))
        #expect(keys == ["k1003", "k1006", "k1009"])
        #expect(cursor.scannedCount == 3)
    }

    @Test func servesDistinctPipelinesGuardsAndDeletes() throws {
        try test.createTextIndex(on: things).settle()
        #expect(try test.distinct("group", filter("w100"), in: things, hint: nil) == [0])
        let counted = try aggregate([["$match": filter("w3")], ["$count": "n"]])
        #expect(counted.rows == [["n": 200]])
        #expect(counted.plan?.access == textIndex)
        #expect(
            errorOf { _ = try aggregate([["$limit": 5], ["$match": filter("w3")]]) }?.message.contains("first stage") == true)
        #expect(
            try test.batch(operations: [["op": "delete", "key": "k1003", "filters": filter("w3")]], in: things).errors.isEmpty)
        #expect(try test.deleteAll(filter("w3"), in: things, hint: nil) == 199)
        #expect(try test.count(in: things) == 400)
        #expect(try run(filter("w3")).keys.isEmpty)
    }

    @Test func refusesTheScoreIdiomWithAnAlternative() throws {
        try test.createTextIndex(on: things)
        let score: MessagePackValue = ["score": ["$meta": "textScore"]]
        #expect(errorOf { _ = try test.query(filter("w1"), sort: score, in: things) }?.message.contains("TEXT_SEARCH") == true)
        #expect(
            errorOf { _ = try test.query(filter("w1"), projection: score, in: things) }?.message.contains("$textSearch") == true)
    }

    @Test func everyPathAgreesWithTheReference() throws {
        var random = SeededGenerator(seed: 34)
        var documents = randomWordDocuments(120, vocabulary: 40, &random)
        let other = try test.collection("other")
        try test.write(documents, to: other)
        try test.makeIndex(["name": "group", "keys": "group"], of: other)
        let upkeep = try test.createTextIndex(on: other)
        try upkeep.settle()
        for round in 0..<6 {
            let changed = randomWordDocuments(10 + 10 * round, vocabulary: 40, &random)
            try test.write(changed, to: other)
            documents.merge(changed) { $1 }
            if round % 2 == 1 { try upkeep.settle() }
            let reference = ExhaustiveBM25(documents)
            for _ in 0..<8 {
                var query = WordQuery.random(&random, vocabulary: 40)
                query.matchesAll = false
                let expected = reference.matches(query).map(\.key).sorted()
                let byGroup = expected.sorted { (documents[$1]!.group, $0) < (documents[$0]!.group, $1) }
                let filter = filter(query.text, query.group.map { ["group": .int(Int64($0))] } ?? [:])
                for hint in [nil, "none", "group", "title_text_body_text"] {
                    #expect(try test.count(filter, in: other, hint: hint) == expected.count, "\(filter)")
                    #expect(try test.pages(of: 25, filter, sort: .null, in: other, hint: hint) == expected, "\(filter)")
                }
                #expect(try test.pages(of: 25, filter, sort: "-group", in: other, hint: nil) == byGroup, "\(filter)")
            }
        }
    }
}
