import NexaDocumentModel
import NexaDocuments
import NexaTestKit
import NexaWire
import Testing

struct CreateTests {
    @Test func putsItsOwnFieldsFirstAndKeepsTheOrderOfTheUsers() throws {
        let test = try TestStore()
        let things = try test.collection()
        let stored = try test.create(["b": 1, "_id": "k", "a": ["x": [1, 2]], "c": "é"], in: things)
        #expect(stored.fieldNames == ["_id", "_created_at", "_updated_at", "b", "a", "c"])
        #expect(stored["_created_at"]?.stringValue == "2026-11-22T14:22:46.595872Z")
        #expect(stored["_updated_at"] == stored["_created_at"])
        #expect(stored.withoutTimestamps == ["_id": "k", "b": 1, "a": ["x": [1, 2]], "c": "é"])
        #expect(try test.read("k", in: things) == stored)
    }

    @Test func makesTimeOrderedIDs() throws {
        let test = try TestStore()
        let things = try test.collection()
        let ids = try (0..<50).map { _ in
            test.clock.advance(microseconds: 700)
            return try test.create([:], in: things).id
        }
        #expect(ids == ids.sorted())
        #expect(Set(ids).count == 50)
        #expect(ids.allSatisfy { $0.utf8.count == 16 })
    }

    @Test func storesSuppliedTimesAndKeepsWhatLiesBetweenThem() throws {
        let test = try TestStore()
        let things = try test.collection()
        let document: MessagePackValue = [
            "a": 1, "_updated_at": "2020-05-06", "id": nil, "b": 2, "_id": "k", "_created_at": "2019-03-01T10:00:00+02:00",
            "e": 5,
        ]
        let stored = try test.create(document, in: things)
        #expect(stored.withoutTimestamps == ["_id": "k", "a": 1, "id": nil, "b": 2, "e": 5])
        #expect(stored["_created_at"] == "2019-03-01T08:00:00.000000Z")
        #expect(stored["_updated_at"] == "2020-05-06T00:00:00.000000Z")
    }

    @Test func refusesTimesThatItCannotStore() throws {
        let test = try TestStore()
        let things = try test.collection()
        for time in [1.5, "x", "1969-12-31", "+010000-01-01", "2020-01-01T00:00:00.0000001Z"] as [MessagePackValue] {
            #expect(errorOf { try test.create(["_created_at": time], in: things) }?.code == .badRequest)
        }
        #expect(try test.count(in: things) == 0)
    }

    @Test func idIsAnOrdinaryField() throws {
        let test = try TestStore()
        let things = try test.collection()
        let stored = try test.create(["id": "seven", "a": 1], in: things)
        #expect(stored.id != "seven")
        #expect(stored["id"] == "seven")
        let both = try test.create(["id": "x", "_id": "y"], in: things)
        #expect(both.id == "y")
        #expect(both["id"] == "x")
    }

    @Test func takesNilAsNoIDOnlyInThePlainDialect() throws {
        let test = try TestStore()
        let things = try test.collection()
        let stored = try test.create(["_id": nil, "id": nil, "a": 1], in: things) { $0.allowsNullID = true }
        #expect(stored.id.count == 16)
        #expect(stored.fieldNames == ["_id", "_created_at", "_updated_at", "id", "a"])
        #expect(throws: DocumentError.self) { try test.create(["_id": nil], in: things) }
    }

    @Test func refusesKeysThatAreArraysEmptyOrTooLong() throws {
        let test = try TestStore()
        let things = try test.collection()
        let array = errorOf { try test.create(["_id": [7]], in: things) }
        #expect(array?.code == .badRequest)
        #expect(array?.message.contains("must be a string") == true)
        #expect(try test.create(["id": 7], in: things)["id"] == 7)
        #expect(errorOf { try test.create(["_id": ""], in: things) }?.code == .badRequest)
        let longest = String(repeating: "k", count: 1024)
        #expect(errorOf { try test.create(["_id": .string(longest + "k")], in: things) }?.code == .badRequest)
        #expect(try test.create(["_id": .string(longest)], in: things).id == longest)
        #expect(try test.read(longest, in: things)?.id == longest)
    }

    @Test func answersDuplicateWithTheID() throws {
        let test = try TestStore()
        let things = try test.collection("c")
        try test.create(["_id": "k", "a": 1], in: things)
        let error = errorOf { try test.create(["_id": "k", "a": 2], in: things) }
        #expect(error?.code == .duplicate)
        #expect(error?.message == "Duplicate key: document 'k' already exists in collection 'c'")
        #expect(error?.details.first?.value == "k")
        #expect(try test.read("k", in: things)?["a"] == 1)
    }

    @Test func refusesWhatIsNoMap() throws {
        let test = try TestStore()
        let things = try test.collection()
        for value in [.null, 1, "text", [1]] as [MessagePackValue] {
            #expect(errorOf { try test.create(value, in: things) }?.code == .badRequest)
        }
    }

    @Test(arguments: [0, 1, 12, 13, 15, 16, 17, 65_532, 65_533, 65_536])
    func storesDocumentsOfEveryMapHeader(fieldCount: Int) throws {
        let test = try TestStore()
        let things = try test.collection()
        let document = MessagePackValue.map((0..<fieldCount).map { .init("f\($0)", .int(Int64($0))) })
        let stored = try test.create(document, in: things)
        #expect(stored.mapValue?.count == fieldCount + 3)
        #expect(stored.without("_id", "_created_at", "_updated_at") == document)
    }

    @Test func keepsExtAndBinExactly() throws {
        let test = try TestStore()
        let things = try test.collection()
        let document: MessagePackValue = [
            "bin": .binary([0, 255, 1]), "ext": .ext(0x0D, [1, 2, 3]), "f": .float32(1.5), "big": .uint(.max),
            "nan": .double(-0.0),
        ]
        #expect(try test.create(document, in: things).without("_id", "_created_at", "_updated_at") == document)
    }

    @Test func twoCollectionsHoldTheSameKey() throws {
        let test = try TestStore()
        let one = try test.collection("one")
        let two = try test.collection("two")
        try test.create(["_id": "k", "a": 1], in: one)
        try test.create(["_id": "k", "a": 2], in: two)
        #expect(try test.read("k", in: one)?["a"] == 1)
        #expect(try test.read("k", in: two)?["a"] == 2)
    }

    @Test func markersDeclareTheirCollectionAndStoreNothing() throws {
        let test = try TestStore()
        let things = try test.collection("v")
        let marker: MessagePackValue = [
            "_nexadb_collection_marker": true, "_created_at": 1.5, "name": "_collection_marker", "value": -999_999,
            "_vector_dimensions": 4,
        ]
        let answer = try test.create(marker, in: things) { $0.takesMarkers = true }
        #expect(answer.id.count == 16)
        try test.create(["_collection_init": true], in: things) { $0.takesMarkers = true }
        #expect(try test.count(in: things) == 0)
        #expect(things.vectorDimensions == 4)
        #expect(try test.reopened().store.catalog.view.collection(database: "default", name: "v")?.vectorDimensions == 4)
    }

    @Test func otherClientsStoreTheFieldsOfAMarker() throws {
        let test = try TestStore()
        let things = try test.collection()
        let document: MessagePackValue = ["_id": "k", "_collection_init": true, "_vector_dimensions": 4]
        try test.create(document, in: things)
        #expect(try test.read("k", in: things)?.withoutTimestamps == document)
        #expect(things.vectorDimensions == nil)
    }

    @Test func refusesVectorsOfOtherDimensions() throws {
        let test = try TestStore()
        let things = try test.collection()
        try test.create(["vector": "not one"], in: things)
        try test.create(["vector": []], in: things)
        #expect(things.vectorDimensions == nil)
        try test.create(["vector": [1, 2.5, 3]], in: things)
        #expect(things.vectorDimensions == 3)
        let error = errorOf { try test.create(["vector": [1, 2]], in: things) }
        #expect(error?.message == "Vector dimension mismatch: collection expects 3 dimensions, got 2")
        #expect(errorOf { try test.create(["vector": .binary([0, 0, 128, 63])], in: things) }?.code == .badRequest)
        try test.create(["vector": .binary([UInt8](repeating: 0, count: 12))], in: things)
        #expect(errorOf { try test.create(["vector": [1, 2, .double(.infinity)]], in: things) }?.code == .badRequest)
        #expect(try test.count(in: things) == 4)
    }

    @Test func twoConcurrentCreatesOfOneIDGiveOneSuccess() async throws {
        let test = try TestStore()
        let things = try test.collection()
        let store = test.store
        for round in 0..<50 {
            let outcomes = await withTaskGroup(of: ErrorCode?.self) { group in
                for writer in 0..<4 {
                    group.addTask {
                        let worker = store.makeWorker()
                        let document: MessagePackValue = ["_id": .string("k\(round)"), "writer": .int(Int64(writer))]
                        return errorOf {
                            try withBytes(document) { _ = try worker.create(things, document: $0, options: WriteOptions()) }
                        }?.code
                    }
                }
                return await group.reduce(into: [ErrorCode?]()) { $0.append($1) }
            }
            #expect(outcomes.filter { $0 == nil }.count == 1)
            #expect(outcomes.filter { $0 == .duplicate }.count == 3)
        }
        #expect(try test.count(in: things) == 50)
    }
}
