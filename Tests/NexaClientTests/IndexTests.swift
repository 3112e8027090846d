import NexaClient
import Testing

/// Indexes and pipelines through the client.
struct IndexTests {
    @Test func aGeospatialIndexFindsTheNearest() async throws {
        try await ClientNode.run { client, _ in
            let places = client.collection("places")
            try await places.createMany([["_id": "far", "kind": 1, "loc": [9, 9]], ["_id": "near", "kind": 1, "loc": [1, 1]]])
            #expect(try await places.createIndex(keys: ["kind": 1, "loc": "2dsphere"]).name == "kind_1_loc_2dsphere")
            let found = try await places.query(["kind": 1, "loc": ["$nearSphere": [0, 0]]])
            #expect(found.map { $0["_id"]?.stringValue } == ["near", "far"])
        }
    }

    @Test func indexesAreMadeUsedAndDropped() async throws {
        try await ClientNode.run { client, _ in
            let users = client.collection("users")
            try await users.createMany([["_id": "a", "n": 1, "city": "Rome"], ["_id": "b", "n": 2, "city": "Rome"]])
            let index = try await users.createIndex([.ascending("n")], IndexOptions(isUnique: true))
            #expect(index.name == "n_1")
            #expect(index.state == .ready)
            #expect(index.entryCount == 2)
            #expect(index.details["unique"] == true)
            #expect(await failure { try await users.create(["n": 2]) }?.kind == .duplicateKey)
            #expect(
                await failure { try await users.createIndex([.ascending("city")], IndexOptions(isUnique: true)) }?.kind
                    == .duplicateKey)
            #expect(try await users.listIndexes().map(\.state) == [.ready, .failed])
            #expect(try await users.query(["n": 2], QueryOptions(hint: "n_1")).count == 1)
            #expect(try await users.explain(["n": 2])["documents_matched"]?.intValue == 1)
            try await users.dropIndex("n_1")
            #expect(try await users.listIndexes().map(\.name) == ["city_1"])
        }
    }

    @Test func aCollectionIsValidatedRenamedAndAltered() async throws {
        try await ClientNode.run { client, _ in
            let (old, new) = (client.collection("old"), client.collection("new"))
            try await old.declare(validator: ["$jsonSchema": ["required": ["n"]]])
            #expect(await failure { try await old.create(["m": 1]) } != nil)
            try await old.createIndex([.ascending("at")])
            try await old.alterIndex("at_1", expireAfterSeconds: 60)
            try await new.declare()
            try await old.rename(to: "new", dropTarget: true)
            #expect(try await new.listIndexes().map { $0.details["expire_after"]?.intValue } == [60])
            #expect(try await new.describe()["validation_level"] == "strict")
            try await new.alter(validator: [:])
            try await new.create(["m": 1])
        }
    }

    @Test func aVectorIndexIsMadeAndSearched() async throws {
        try await ClientNode.run { client, _ in
            let pictures = client.collection("pictures")
            try await pictures.createMany([
                ["_id": "a", "at": .vector([1, 0])], ["_id": "b", "at": .vector([0.6, 0.8])],
                ["_id": "c", "at": .vector([0, 1])],
            ])
            let options = IndexOptions(vector: VectorIndexOptions(metric: .cosine, dimensions: 2))
            let index = try await pictures.createIndex([.ascending("at")], options)
            #expect(index.name == "at_vector" && index.state == .ready)
            #expect(index.details["vector"]?.documentValue?["dimensions"] == 2)
            let near = VectorSearchOptions(field: "at", minimumScore: 0.5, effort: .fast)
            #expect(try await pictures.vectorSearch([1, 0], near).map(\.id) == ["a", "b"])
            #expect(try await pictures.vectorSearch(like: "c", near).map(\.id) == ["b"])
            #expect(
                try await pictures.vectorSearch(each: [[1, 0], [0, 1]], near).map { $0.map(\.id) } == [["a", "b"], ["c", "b"]])
            #expect(try await pictures.explainVectorSearch([1, 0], near, check: true)["recall"] == 1.0)
            try await pictures.dropIndex("at_vector")
            #expect(try await pictures.listIndexes().isEmpty)
        }
    }

    @Test func aTextIndexIsMadeAndSearched() async throws {
        try await ClientNode.run { client, _ in
            let wares = client.collection("wares")
            try await wares.createMany([
                ["_id": "a", "title": "🍵 Red mug", "at": .vector([0, 1])], ["_id": "b", "title": "Cup", "at": .vector([1, 0])],
            ])
            let options = IndexOptions(text: TextIndexOptions(weights: ["title": 2]))
            #expect(try await wares.createIndex([.ascending("title")], options).name == "title_text")
            let found = try await wares.textSearch("mugs", TextSearchOptions(highlights: HighlightOptions()))
            #expect(found.map(\.id) == ["a"])
            let passage = try #require(found.first?.highlights?.first)
            #expect(passage.matches.map { passage.text[$0] } == ["mug"])
            let fused = try await wares.hybridSearch("mugs", [1, 0], HybridSearchOptions(field: "at"))
            #expect(fused.map(\.id) == ["a", "b"])
            #expect(fused.map(\.text?.rank) == [1, nil] && fused.map(\.vector?.rank) == [2, 1])
            #expect(try await wares.explainTextSearch("mugs")["documents_returned"]?.intValue == 1)
            let explained = try await wares.explainHybridSearch("mugs", [1, 0], HybridSearchOptions(field: "at"))
            #expect(explained["documents_returned"]?.intValue == 2)
        }
    }

    @Test func aProjectionTakesOperators() async throws {
        try await ClientNode.run { client, _ in
            let users = client.collection("users")
            try await users.createMany([["tags": [1, 2, 3]]])
            var options = QueryOptions()
            options.projectionDocument = ["tags": ["$slice": -1]]
            var found: [DocumentValue?] = []
            for try await user in users.find([:], options) { found.append(user["tags"]) }
            #expect(found == [.array([3])])
        }
    }

    @Test func aPipelineGivesItsRowsOneByOne() async throws {
        try await ClientNode.run { client, _ in
            let users = client.collection("users")
            try await users.createMany([["n": 1], ["n": 2]])
            var sums: [Int?] = []
            for try await row in users.aggregate([["$group": ["_id": .null, "sum": ["$sum": "$n"]]]]) {
                sums.append(row["sum"]?.intValue)
            }
            #expect(sums == [3])
            let written = try await users.materialize([["$out": "copy"]])
            #expect(written == 2)
        }
    }
}
