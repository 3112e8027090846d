import NexaDocumentModel
import NexaQuery
import NexaTestKit
import NexaWire
import Testing

/// Which way the planner takes: filters and indexes in, ways and bounds out.
struct PlannerTests {
    /// An index from a text such as `city,-age`, with words behind it: sparse, or arrays where a document has some in its fields.
    private static func plan(
        _ filter: MessagePackValue, _ index: String, where needed: MessagePackValue = .null, sort: MessagePackValue = .null
    ) throws -> QueryPlan? {
        let test = try TestStore()
        let things = try test.collection()
        let words = index.split(separator: " ").map(String.init)
        let keys = words[0].split(separator: ",").map { MessagePackValue.string(String($0)) }
        try test.makeIndex(
            ["name": "it", "keys": .array(keys), "sparse": .bool(words.contains("sparse")), "filters": needed], of: things)
        if words.contains("arrays") { try test.create(["a": [["b": 1], ["b": 2]]], in: things) }
        do {
            return try test.makeQuery(filter, sort: sort, in: things) { $0.hint = "it" }.plan
        } catch let error as DocumentError where error.code == .badRequest {
            return nil
        }
    }

    /// The intervals that a filter has in an index; nil: it cannot be used.
    private static func intervals(
        _ filter: MessagePackValue, _ index: String, where needed: MessagePackValue = .null
    ) throws -> [MessagePackValue]? {
        guard case .indexes(let uses) = try plan(filter, index, where: needed)?.access else { return nil }
        return uses[0].filters(countMax: 100)
    }

    @Test func filtersBoundTheFieldsOfAnIndex() throws {
        let cases: [(filter: MessagePackValue, index: String, intervals: [MessagePackValue])] = [
            (["a": 5], "a", [["a": 5]]),
            (["a": 5], "-a", [["a": 5]]),
            (["a": 5], "b", [[:]]),
            (["a": ["$gt": 5]], "a", [["a": ["$gt": 5]]]),
            (["a": ["$gt": 5]], "-a", [["a": ["$gt": 5]]]),
            (["a": ["$gte": -5, "$lt": 7.5]], "a", [["a": ["$gte": -5, "$lt": 7.5]]]),
            (["a": ["$lte": "x"]], "a", [["a": ["$lte": "x"]]]),
            (["a": ["$in": [3, 1, 3]]], "a", [["a": 1], ["a": 3]]),
            (["a": ["$in": [3, 1]]], "-a", [["a": 3], ["a": 1]]),
            (["a": ["$in": [3, 1]], "b": 2], "a,b", [["a": 1, "b": 2], ["a": 3, "b": 2]]),
            (["a": ["$gt": 1], "b": 2], "a,b", [["a": ["$gt": 1]]]),
            (["a": 1, "b": ["$gt": 2]], "a,b", [["a": 1, "b": ["$gt": 2]]]),
            (["a": 1, "b": ["$gt": 2]], "a,-b", [["a": 1, "b": ["$gt": 2]]]),
            (["a": 1, "c": 2], "a,b,c", [["a": 1]]),
            (["a": ["$regex": "^ab"]], "a", [["a": ["$regex": "^ab"]]]),
            (["a": ["$regex": "^ab"], "b": 1], "a,b", [["a": ["$regex": "^ab"]]]),
            (["a": .null], "a", [["a": .null]]),
            (["a": ["$exists": true]], "a", [["a": ["$exists": true]]]),
            (["a": ["$exists": false]], "a", [["a": .null]]),
            (["a.b": ["$exists": false]], "a.b", [["a.b": ["$exists": false]]]),
            (["a": ["$ne": 5]], "a", [["a": ["$lt": 5]], ["a": ["$gt": 5]]]),
            (["$nor": [["a": 5], ["a": 7, "b": 1]]], "a", [["a": ["$lt": 5]], ["a": ["$gt": 5]]]),
            (
                ["$or": [["a": 1, "b": 2], ["a": ["$gt": 5, "$lt": 7], "c": 1]]], "a", [["a": 1], ["a": ["$gt": 5, "$lt": 7]]]
            ),
            (["$and": [["a": ["$gt": 1]], ["a": ["$lt": 3]]]], "a", [["a": ["$gt": 1, "$lt": 3]]]),
            // Two elements of an array may meet the two conditions.
            (["a": ["$gt": 1, "$lt": 3]], "a arrays", [["a": ["$gt": 1]]]),
            // One element meets both.
            (["a": ["$elemMatch": ["$gt": 1, "$lt": 3]]], "a arrays", [["a": ["$gt": 1, "$lt": 3]]]),
            (["a": ["$elemMatch": ["b": 4]]], "a.b arrays", [["a.b": 4]]),
            (["a": 1, "$or": [["a": 1], ["b": 2]]], "a", [["a": 1]]),
            (["a": 1, "$and": [["a": 2]]], "a", []),
            (["a": ["$gt": .null]], "a", []),
        ]
        for (filter, index, expected) in cases {
            let found = try Self.intervals(filter, index)
            #expect(found == expected, "\(filter) in \(index)")
        }
    }

    @Test func partialAndSparseIndexesServeWhatTheyHold() throws {
        let active: MessagePackValue = ["active": true]
        #expect(try Self.intervals(["a": 1, "active": true], "a", where: active) == [["a": 1]])
        #expect(try Self.intervals(["a": 1], "a", where: active) == nil)
        #expect(try Self.intervals(["a": 1, "active": ["$in": [true, false]]], "a", where: active) == nil)
        #expect(try Self.intervals(["a": 1, "n": ["$gt": 7]], "a", where: ["n": ["$gte": 5]]) == [["a": 1]])
        #expect(try Self.intervals(["a": "x"], "a", where: ["a": ["$exists": true]]) == [["a": "x"]])
        #expect(try Self.intervals(["a": .null], "a", where: ["a": ["$exists": true]]) == nil)
        let open: MessagePackValue = ["state": ["$ne": "done"]]
        #expect(try Self.intervals(["a": 1, "state": ["$ne": "done"]], "a", where: open) == [["a": 1]])
        #expect(try Self.intervals(["a": 1, "state": ["$nin": ["lost", "done"]]], "a", where: open) == [["a": 1]])
        #expect(try Self.intervals(["a": 1, "state": ["$ne": "lost"]], "a", where: open) == nil)
        #expect(try Self.intervals(["a": 1], "a", where: open) == nil)
        #expect(
            try Self.intervals(["a": 1, "state": ["$ne": "done"]], "a", where: ["state": ["$nin": ["lost", "done"]]]) == nil)
        #expect(try Self.intervals(["a": 1], "a sparse") == [["a": 1]])
        #expect(try Self.intervals(["a": .null], "a sparse") == nil)
        #expect(try Self.intervals([:], "a sparse") == nil)
        #expect(try Self.intervals(["a": ["$exists": true]], "a sparse") == [["a": ["$exists": true]]])
        #expect(try Self.intervals(["b": 1], "a,b sparse") == [[:]])
        #expect(try Self.intervals(["b": .null], "a,b sparse") == nil)
    }

    @Test func anIndexHasTheOrderOfItsOpenFields() throws {
        let cases: [(sort: [MessagePackValue], filter: MessagePackValue, index: String, order: QueryPlan.Order)] = [
            (["a"], [:], "a", .index), (["-a"], [:], "a", .index), (["-a"], [:], "-a", .index), (["b"], [:], "a", .memory),
            (["a"], [:], "a,b", .entries), (["a", "b"], [:], "a,b", .index), (["a", "-b"], [:], "a,b", .entries),
            (["-a", "-b"], [:], "a,b", .index), (["b"], ["a": 1], "a,b", .index), (["a", "b"], ["a": 1], "a,b", .index),
            (["b"], ["a": ["$gt": 1]], "a,b", .memory), (["b"], ["a": ["$in": [1, 2]]], "a,b", .index),
            (["-a", "-_id"], [:], "a", .index),
            (["a", "_id"], [:], "a", .index), (["a"], [:], "a arrays", .memory),
        ]
        for (sort, filter, index, order) in cases {
            let plan = try Self.plan(filter, index, sort: .array(sort))
            #expect(plan?.order == order, "\(sort) of \(filter) in \(index)")
        }
    }

    @Test func theCheapestWayIsTaken() throws {
        let test = try TestStore()
        let things = try test.collection()
        // `n` is each document's own, `few` has ten documents a value, `most` is 1 but for one in ten.
        let documents = (0..<3_000).map { (number: Int64) -> MessagePackValue in
            .map([.init("n", .int(number)), .init("few", .int(number / 10)), .init("most", .int(min(1, number % 10)))])
        }
        _ = try test.batch(documents: documents, in: things)
        for name in ["n", "few", "most"] { try test.makeIndex(["name": .string(name), "keys": .string(name)], of: things) }
        let cases: [(filter: MessagePackValue, sort: MessagePackValue, limit: Int?, choice: String)] = [
            (["few": 7], .null, nil, "few"),
            // Most documents have the value: a scan passes them faster than they are looked up.
            (["most": 1], .null, nil, "collection"),
            (["few": 7, "most": 1], .null, nil, "few"),
            (["other": 1], .null, nil, "collection"),
            (["$or": [["few": 1], ["n": 700]]], .null, nil, "few + n"),
            (["$or": [["few": 1], ["other": 2]]], .null, nil, "collection"),
            (["n": ["$gte": 100, "$lt": 120]], .null, nil, "n"),
            (["n": ["$gte": 100]], .null, nil, "collection"),
            // The last ones of all, and of few.
            ([:], ["n": -1], 10, "n"),
            (["few": 7], ["n": -1], 10, "few"),
            ([:], ["n": 1], nil, "collection"),
        ]
        for (filter, sort, limit, choice) in cases {
            let plan = try test.makeQuery(filter, sort: sort, in: things) { $0.limit = limit }.plan
            var found = "collection"
            if case .indexes(let uses) = plan.access { found = uses.map(\.name).joined(separator: " + ") }
            #expect(found == choice, "\(filter) by \(sort), \(plan)")
        }
    }
}
