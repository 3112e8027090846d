import NexaClient
import Testing

struct CollationTests {
    @Test func queriesWritesAndIndexesIgnoreCase() async throws {
        let caseless = Collation(strength: .secondary)
        try await ClientNode.run { client, _ in
            let items = client.collection("c")
            try await items.createIndex([.ascending("email")], IndexOptions(isUnique: true, collation: caseless))
            try await items.create(["_id": "1", "email": "Bob@x", "city": "rome"])
            try await items.create(["_id": "2", "email": "ann@x", "city": "Rome"])
            let duplicate = try await #require(throws: NexaError.self) { try await items.create(["email": "ANN@X"]) }
            #expect(duplicate.kind == .duplicateKey)

            let sorted: [Document] = try await items.query([:], QueryOptions(sort: [.ascending("email")], collation: caseless))
            #expect(sorted.map { $0["_id"]?.stringValue } == ["2", "1"])
            #expect(try await items.count(["city": "ROME"]) == 0)
            #expect(try await items.count(["city": "ROME"], collation: caseless) == 2)
            #expect(try await items.distinct("city", collation: caseless).count == 1)
            #expect(try await items.materialize([["$group": ["_id": "$city"]], ["$out": "cities"]], collation: caseless) == 1)
            #expect(try await items.updateMany(["city": "ROME"], ["n": 1], collation: caseless).matched == 2)
            #expect(try await items.bulkWrite([.deleteOne(["email": "BOB@X"], collation: caseless)]).deleted == 1)
        }
    }
}
