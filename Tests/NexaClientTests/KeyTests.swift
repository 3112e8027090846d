import Foundation
import NexaClient
import Testing

/// Keys that are not strings.
@Suite struct KeyTests {
    private struct User: Codable, Equatable {
        var _id: ObjectID
        var visits: Int
    }

    private struct Keyed<Key: Codable & Sendable>: Codable {
        var _id: Key?
    }

    /// In key order.
    private let keys: [DocumentValue] = [
        .int(.min), 0, 7, .uint(.max), 1e30, "7", ["id": 1, "day": "mon"], Data([0, 1]).keyValue, true,
        Date(timeIntervalSince1970: 1.5).keyValue, UUIDValue().keyValue, ObjectID().keyValue,
    ]

    @Test func aKeyKeepsItsTypeInRequestsAndResults() async throws {
        try await ClientNode.run { client, _ in
            let things = client.collection("things")
            let puts: [GuardedOperation] = keys.enumerated().map { .put(["vector": .vector([Float($0), 1])], key: $1) }
            let batch = try await things.batchWrite(guarded: puts)
            #expect(batch.idValues == keys.map { Optional.some($0) })
            #expect(Array(batch.ids[2...4]) == ["Long('7')", "Long('18446744073709551615')", "EJSON(1e+30)"])
            #expect(Array(batch.ids[5...6]) == ["7", #"EJSON({"id":1,"day":"mon"})"#])
            #expect(try await things.getMany(keys).compactMap { $0?["_id"] } == keys)
            let matches = try await things.vectorSearch(like: Int64.min, VectorSearchOptions(limit: 20, metric: .l2))
            #expect(matches.map(\.idValue) == Array(keys[1...]))
            for (index, key) in keys.enumerated() {
                #expect(try await things.updateMany([:], ["n": 1], startAfter: key).matched == keys.count - 1 - index)
                #expect(try await things.batchWrite(guarded: [.update(key: key, ["n": 2]), .delete(key: key)]).count == 2)
                #expect(try await things.get(key) == nil)
                #expect(try await things.updateOne(["_id": key], ["n": 3], upsert: true).upsertedIDValue == key)
            }
        }
    }

    @Test func aModelWhoseKeyIsAStruct() async throws {
        struct Day: Codable, Equatable {
            var id: Int
            var price: DecimalValue
        }
        try await ClientNode.run { client, _ in
            let days = client.collection("days", of: Keyed<Day>.self)
            let day = Day(id: 1, price: try #require(DecimalValue("0.1")))
            #expect(try await days.insert(Keyed(_id: day)) == #"EJSON({"id":1,"price":{"$numberDecimal":"0.1"}})"#)
            let key: DocumentValue = ["id": 1, "price": .decimal(try #require(DecimalValue("0.100")))]
            #expect(try await days.get(key)?._id == day)
            for wrong: DocumentValue in [[1], .double(.nan), ["$gt": 1]] {
                #expect(await failure { _ = try await days.get(wrong) }?.kind == .validation)
            }
        }
    }

    @Test func aModelWithAnObjectID() async throws {
        try await ClientNode.run { client, _ in
            let things = client.collection("things")
            let users = things.of(User.self)
            let id = ObjectID()
            let text: String = try await users.insert(User(_id: id, visits: 1))
            #expect(text == "ObjectId('\(id)')")
            #expect(try await users.update(id, ["$inc": ["visits": 1]]) == User(_id: id, visits: 2))
            #expect(try await users.get(id.description) == nil)
            #expect(try await users.delete(id))
            let bulk = try await things.bulkWrite([.insertOne(["_id": 7]), .updateOne(["_id": 8], ["n": 1], upsert: true)])
            #expect(bulk.insertedIDs == [0: 7] && bulk.upsertedIDs == [1: 8])
        }
    }

    @Test func aNilKeyIsGeneratedInItsDeclaredType() async throws {
        try await ClientNode.run { client, _ in
            let things = client.collection("things")
            let orders = things.of(Keyed<ObjectID>.self)
            let id = try #require(try await orders.create(Keyed())._id)
            #expect(try await orders.replaceOne(["_id": .objectID(id)], Keyed()).matched == 1)
            let batch = try await orders.createMany([Keyed(), Keyed()])
            #expect(batch.idValues.compactMap { $0?.objectIDValue }.count == 2)
            #expect(try await things.of(Keyed<UUIDValue>.self).create(Keyed())._id != nil)
            await #expect(throws: NexaError.self) { try await things.of(Keyed<Int>.self).insert(Keyed()) }
            #expect(try await things.count() == 4)
        }
    }

    @Test func anUpsertGetsAKeyOfTheDeclaredTypeOrIsRefused() async throws {
        enum State: String, Codable, CaseIterable { case new }
        struct Order: Codable {
            var number: Int
            var state: State
            var _id: ObjectID?
        }
        try await ClientNode.run { client, _ in
            let orders = client.collection("orders", of: Order.self)
            let set: Document = ["$set": ["state": "new"]]
            let id = try await orders.updateOne(["number": 1], set, upsert: true).upsertedIDValue?.objectIDValue
            #expect(id != nil)
            #expect(try await orders.findOneAndUpdate(["number": 1], set, returning: .after, upsert: true)?._id == id)
            let order = Order(number: 2, state: .new)
            let replaced: UpdateResult = try await orders.replaceOne(["number": 2], order, upsert: true)
            #expect(replaced.upsertedIDValue?.objectIDValue != nil)
            #expect(try await orders.replaceOne(["number": 2], order, upsert: true).matched == 1)
            let integer = await failure { try await orders.of(Keyed<Int>.self).updateOne(["number": 3], set, upsert: true) }
            #expect(integer?.message.contains("cannot be generated") == true)
            #expect(try await orders.count() == 2)
            let key: DocumentValue = .objectID(ObjectID())
            #expect(try await orders.replaceOne(["_id": key], order, upsert: true).upsertedIDValue == key)
            let unnamed: UpdateResult = try await orders.updateOne(["_id": .regex("^x")], set, upsert: true)
            #expect(unnamed.upsertedIDValue?.objectIDValue != nil)
        }
    }

    @Test func idIsAnOrdinaryField() async throws {
        struct Row: Codable, Equatable {
            var id: Int?
            var n: Int
        }
        struct Mapped: Codable {
            enum CodingKeys: String, CodingKey { case id = "_id" }
            var id: UUID?
        }
        try await ClientNode.run { client, _ in
            let rows = client.collection("rows", of: Row.self)
            for row: Row in [Row(id: nil, n: 1), Row(id: 7, n: 2), Row(id: 7, n: 3)] {
                #expect(try await rows.create(row) == row)
            }
            #expect(try await rows.get(7) == nil)
            #expect(try await rows.count(["id": ["$exists": true]]) == 2)
            let id: UUID = try #require(try await rows.of(Mapped.self).create(Mapped()).id)
            let stored: Document? = try await client.get("rows", id)
            #expect(stored?.entries.map(\.0) == ["_id", "_created_at", "_updated_at"])
        }
    }

    @Test func aModelKeepsItsTimeOfCreation() async throws {
        struct Note: Codable {
            enum CodingKeys: String, CodingKey {
                case key = "_id"
                case created = "_created_at"
            }
            var key: String
            var created: Date?
        }
        try await ClientNode.run { client, _ in
            let notes = client.collection("notes", of: Note.self)
            let time = Date(timeIntervalSince1970: 1_000_000_000.123456)
            let created = try await notes.create(Note(key: "a", created: time)).created
            #expect(created == time)
            #expect(try await client.get("notes", "a")?["_created_at"] == "2001-09-09T01:46:40.123456Z")
        }
    }

    @Test func aVerbatimClientReadsWhatItWrote() async throws {
        try await ClientNode.run(options: "verbatim=true") { client, _ in
            let things = client.collection("things")
            let key: DocumentValue = try await things.insertOne(["n": 1])
            #expect(key.objectIDValue != nil)
            let expected: Document = ["_id": key, "n": 1]
            #expect(try await things.get(key) == expected)
            #expect(try await things.of(Keyed<String>.self).create(Keyed())._id != nil)
        }
    }

    @Test func aChangeOfManyContinuesAfterAnyKey() throws {
        for key in keys {
            var progress = ChangeProgress(startAfter: nil)
            #expect(try !progress.take(["deleted": 1, "done": false, "next": key]))
            #expect(progress.ended(by: NexaError(refusal: ["code": "READ_ONLY", "error": ""])).details?["next"] == key)
        }
    }
}
