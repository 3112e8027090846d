import NexaClient
import Testing

/// Bulk writes by filter, and updates by pipeline.
struct BulkWriteTests {
    private func insert(_ key: String) -> WriteModel<Document> { .insertOne(["_id": .string(key), "n": 1]) }

    private func keys(_ items: NexaCollection<Document>) async throws -> String {
        try await items.query().compactMap { $0["_id"]?.stringValue }.joined()
    }

    @Test(arguments: [true, false]) func aListStopsOrContinuesAtAFailure(isOrdered: Bool) async throws {
        let models: [WriteModel<Document>] = [
            insert("a"), insert("b"), .updateMany(["n": 1], ["$inc": ["n": 1]]),
            .insertOne(["_id": "c", "n": "text"]), insert("a"), insert("d"), .updateMany([:], ["$inc": ["n": 1]]),
            .updateOne(["_id": "e"], ["n": 9], upsert: true), .replaceOne(["n": 2], ["n": 7], sort: [.descending("_id")]),
            .deleteOne(["_id": "none"]), .deleteMany(["n": 2]),
        ]
        try await ClientNode.run { client, _ in
            let items = client.collection("c")
            let failure = try await #require(throws: BulkWriteError.self) {
                try await items.bulkWrite(models, ordered: isOrdered)
            }
            let result: BulkWriteResult = failure.result
            let counts: [Int] = [result.matched, result.modified, result.deleted, result.acknowledged]
            let failures: [String] = result.failures.map { "\($0.index) \($0.error.code ?? "")" }
            #expect(failure.error.kind == .duplicateKey)
            #expect(counts == (isOrdered ? [2, 2, 0, 5] : [3, 3, 1, 11]))
            #expect(failures == (isOrdered ? ["4 DUPLICATE"] : ["4 DUPLICATE", "6 BAD_UPDATE"]))
            #expect(result.insertedIDs == (isOrdered ? [0: "a", 1: "b", 3: "c"] : [0: "a", 1: "b", 3: "c", 5: "d"]))
            #expect(result.upsertedIDs == (isOrdered ? [:] : [7: "e"]))
            #expect(try await keys(items) == (isOrdered ? "abc" : "bcde"))
        }
    }

    @Test func insertsAreNumberedAcrossBatches() async throws {
        try await ClientNode.run { client, _ in
            let models: [WriteModel<Document>] = (0..<2500).map { insert("k\($0 % 2499)") }
            let failure = try await #require(throws: BulkWriteError.self) { try await client.collection("c").bulkWrite(models) }
            #expect(failure.result.failures.map(\.index) == [2499])
            #expect(failure.result.insertedIDs.count == 2499 && failure.result.insertedIDs[2498] == "k2498")
        }
    }

    @Test func aMistakeStopsTheListBeforeItsFirstWrite() async throws {
        struct Owner: Encodable { var owner: String? }
        try await ClientNode.run { client, _ in
            let items = client.collection("c")
            let models: [WriteModel<Document>] = [insert("a"), .deleteMany(try Document(encoding: Owner()))]
            let failure = try await #require(throws: BulkWriteError.self) { try await items.bulkWrite(models) }
            #expect(failure.error.kind == .validation && failure.error.message.hasPrefix("Operation 1"))
            #expect(try await items.bulkWrite([]).acknowledged == 0)
            #expect(try await keys(items) == "")
        }
    }

    @Test func aListInATransactionIsAtomic() async throws {
        try await ClientNode.run { client, _ in
            try await client.collection("c").bulkWrite([insert("a")])
            let models: [WriteModel<Document>] = [.deleteMany([:]), insert("b"), insert("b")]
            let failure = try await #require(throws: BulkWriteError.self) {
                try await client.transaction { try await $0.collection("c").bulkWrite(models) }
            }
            #expect(failure.error.kind == .duplicateKey && failure.result.acknowledged == 0)
            #expect(try await keys(client.collection("c")) == "a")
        }
    }

    @Test func anUpdateCanBeAPipeline() async throws {
        let twice: Document = ["$pipeline": [["$set": ["n": ["$multiply": ["$n", 2]]]]]]
        try await ClientNode.run { client, _ in
            let items = client.collection("c")
            try await items.bulkWrite([insert("a"), insert("b"), .updateOne(["_id": "b"], twice)])
            #expect(try await items.updateMany([:], twice).modified == 2)
            #expect(try await items.update("b", twice)?["n"]?.intValue == 8)
            let refusal = await failure { try await items.updateOne([:], ["$pipeline": [["$group": ["_id": 1]]]]) }
            #expect(refusal?.kind == .validation && refusal?.message.contains("$group") == true)
        }
    }
}
