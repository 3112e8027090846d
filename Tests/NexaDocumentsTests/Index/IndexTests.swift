import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaTestKit
import NexaWire
import Testing

/// Indexes as writers keep them: what they take, what they refuse, and that their entries follow the documents.
struct IndexTests {
    @Test func entriesFollowTheirDocuments() throws {
        let test = try TestStore()
        let users = try test.collection("users")
        let byAge = try test.createIndex(["age": 1], on: users)
        let byTag = try test.createIndex(["tags": 1, "age": -1], on: users)
        #expect(byAge.state == .ready, "nothing is there to build it from")
        #expect(byTag.definition.name == "tags_1_age_-1")
        func entryCount(_ index: Index) -> Int? { test.engine.entryCount(under: index.id, at: test.engine.appliedLSN)?.count }

        try test.create(["_id": "a", "age": 30, "tags": ["x", "y"]], in: users)
        #expect(entryCount(byAge) == 1)
        // Each element, and the array itself.
        #expect(entryCount(byTag) == 3)
        try test.create(["_id": "b"], in: users)
        #expect(entryCount(byAge) == 2, "a missing field counts as null")
        _ = try test.update("a", ["tags": ["x", "x"]], in: users)
        #expect(entryCount(byTag) == 3)
        _ = try test.update("a", ["name": "Ann"], in: users)
        #expect(try test.delete("b", in: users))
        #expect(entryCount(byAge) == 1)
        try test.checkIndexes(of: users)
        try test.checkIndexes(of: try test.reopened().collection("users"))
    }

    @Test func sparseAndPartialIndexesLeaveDocumentsOut() throws {
        let test = try TestStore()
        let users = try test.collection("users")
        let sparse = try test.createIndex(["email": 1], on: users, isSparse: true)
        let partial = try test.createIndex(["email": 1], on: users, name: "active", filter: ["active": true])
        let documents: [MessagePackValue] = [
            ["email": "a", "active": true], ["email": .null, "active": true], ["active": true], ["email": "b"], ["active": false],
        ]
        for document in documents { try test.create(document, in: users) }
        #expect(
            test.engine.entryCount(under: sparse.id, at: test.engine.appliedLSN)?.count == 3, "null is a value, nothing is none")
        #expect(test.engine.entryCount(under: partial.id, at: test.engine.appliedLSN)?.count == 3)
        try test.checkIndexes(of: users)
    }

    @Test func uniqueIndexesRefuseTheSecond() throws {
        let test = try TestStore()
        let users = try test.collection("users")
        try test.createIndex(["email": 1], on: users, isUnique: true)
        try test.create(["_id": "a", "email": "x"], in: users)
        let refusal = try #require(errorOf { try test.create(["_id": "b", "email": "x"], in: users) })
        #expect(refusal.code == .duplicate)
        #expect(refusal.details.contains(.init("id", "a")) && refusal.details.contains(.init("index", "email_1")))
        #expect(try test.read("b", in: users) == nil)

        try test.create(["_id": "b", "email": "y"], in: users)
        #expect(errorOf { _ = try test.update("b", ["email": "x"], in: users) }?.code == .duplicate)
        #expect(try test.update("b", ["email": "y", "n": 1], in: users) != nil, "its own value is free for itself")
        #expect(try test.delete("a", in: users))
        #expect(try test.update("b", ["email": "x"], in: users) != nil)
        try test.checkIndexes(of: users)
    }

    @Test func batchesSeeWhatTheyDidBefore() throws {
        let test = try TestStore()
        let users = try test.collection("users")
        try test.createIndex(["n": 1], on: users, isUnique: true)
        try test.createIndex(["m": 1], on: users, isUnique: true)
        let documents: [MessagePackValue] = [
            ["_id": "a", "n": 1, "m": 1], ["_id": "b", "n": 1, "m": 2], ["_id": "c", "n": 2, "m": 1],
            ["_id": "d", "n": 2, "m": 2],
        ]
        #expect(errorOf { _ = try test.batch(documents: documents, in: users) }?.code == .duplicate)
        #expect(try test.count(in: users) == 0)
        let outcome = try test.batch(documents: documents, in: users) {
            $0.isAtomic = false
            $0.isOrdered = false
        }
        // What `c` would have taken of `n` is free for `d`: it was not written.
        #expect(outcome.errors.map(\.index) == [1, 2])
        #expect(outcome.errors.map(\.code) == [.duplicate, .duplicate])
        #expect(outcome.keys == ["a", "d"])
        // In the errors of a batch `index` is a place.
        let refusal = errorOf { _ = try test.batch(documents: [["n": 7], ["n": 1]], in: users) }
        #expect(refusal?.details.filter { $0.key == "index" } == [.init("index", 1)])
        #expect(refusal?.details.contains(.init("index_name", "n_1")) == true)
        // Values change hands within one batch.
        let exchange: [MessagePackValue] = [
            ["op": "delete", "key": "a"], ["op": "create", "data": ["_id": "e", "n": 1, "m": 1]],
            ["op": "update", "key": "d", "updates": ["n": 3]], ["op": "create", "data": ["_id": "f", "n": 2, "m": 9]],
        ]
        #expect(try test.batch(operations: exchange, in: users).count == 4)
        try test.checkIndexes(of: users)
    }

    @Test func aBuildNamesTheDocumentThatHasTooManyEntries() throws {
        let test = try TestStore()
        let things = try test.collection()
        let list = MessagePackValue.array((0..<400).map { .int($0) })
        _ = try test.batch(documents: [["_id": "small", "a": 1, "b": 2], ["_id": "large", "a": list, "b": list]], in: things)
        let state = try test.build(try test.createIndex(["a": 1, "b": 1], on: things))
        guard case .failed(let reason) = state else {
            Issue.record("\(state)")
            return
        }
        #expect(reason.contains("'large'") && reason.contains("100000 entries"), "\(reason)")
    }

    @Test func anIndexOverDocumentsIsBuiltWhileWritesGoOn() throws {
        let test = try TestStore()
        let things = try test.collection()
        for number in 0..<1_000 {
            try test.create(["_id": .string("k\(1_000 + number)"), "n": .int(Int64(number % 7))], in: things)
        }
        let index = try test.createIndex(["n": 1], on: things)
        #expect(index.state == .building && index.usableFrom == .max)
        let build = try IndexBuild(test.store, index)
        var step = 0
        while true {
            // In front of the build, behind it, and where it is.
            for key in ["k1000", "k1300", "k1999", "k\(1_000 + step * 256)", "k\(1_255 + step * 256)"] {
                _ = try test.update(key, ["n": .int(Int64(100 + step))], in: things)
            }
            if step == 1 { #expect(try test.delete("k1700", in: things) && test.delete("k1001", in: things)) }
            if step == 2 { try test.create(["_id": "k1001", "n": 5], in: things) }
            if try build.step() { break }
            step += 1
        }
        #expect(index.state == .ready)
        try test.checkIndexes(of: things)
    }

    @Test func aBuildGoesOnAfterARestart() throws {
        let test = try TestStore()
        let things = try test.collection()
        for number in 0..<1_000 { try test.create(["_id": .string("k\(1_000 + number)"), "n": .int(Int64(number))], in: things) }
        let index = try test.createIndex(["n": -1], on: things)
        let build = try IndexBuild(test.store, index)
        for _ in 0..<2 { #expect(try !build.step()) }
        #expect(build.documentCount == 512)

        let reopened = try test.reopened()
        let same = try reopened.collection()
        let found = try #require(same.secondaryIndexes.first)
        #expect(found.state == .building)
        _ = try reopened.update("k1000", ["n": -1], in: same)
        _ = try reopened.update("k1999", ["n": -2], in: same)
        let rest = try IndexBuild(reopened.store, found)
        while try !rest.step() {}
        #expect(rest.documentCount == 1_000 - 512)
        #expect(found.state == .ready)
        try reopened.checkIndexes(of: same)
    }

    @Test func aUniqueIndexOverDoublesFailsAndNamesBoth() throws {
        let test = try TestStore()
        let things = try test.collection()
        try test.create(["_id": "first", "n": 1], in: things)
        try test.create(["_id": "other", "n": 2], in: things)
        try test.create(["_id": "second", "n": 1.0], in: things)
        let index = try test.createIndex(["n": 1], on: things, isUnique: true)
        guard case .failed(let reason) = try test.build(index) else {
            Issue.record("it is \(index.state)")
            return
        }
        #expect(reason.contains("'first'") && reason.contains("'second'"))
        #expect(test.engine.entryCount(under: index.id, at: test.engine.appliedLSN)?.count == 0)
        // Nothing is held against it any longer, and it can be made anew.
        try test.create(["_id": "third", "n": 2], in: things)
        #expect(try test.delete("second", in: things) && test.delete("third", in: things))
        let again = try test.createIndex(["n": 1], on: things, isUnique: true)
        #expect(again.id != index.id)
        #expect(try test.build(again) == .ready)
        #expect(things.secondaryIndexes.count == 1)
        try test.checkIndexes(of: things)
    }

    @Test func definitionsAreHeldAgainstEachOther() throws {
        let test = try TestStore()
        let things = try test.collection()
        let index = try test.createIndex(["a": 1], on: things)
        #expect(try test.createIndex(["a": 1], on: things) === index)
        #expect(errorOf { try test.createIndex(["a": 1], on: things, name: "other") }?.code == .conflict)
        #expect(errorOf { try test.createIndex(["b": 1], on: things, name: "a_1") }?.code == .conflict)
        for keys in [MessagePackValue.null, [:], 5, ["a": 2], ["a..b": 1], [["a", 1], ["a", -1]]] {
            #expect(errorOf { try test.createIndex(keys, on: things) }?.code == .badRequest, "\(keys)")
        }
        #expect(errorOf { try test.createIndex(["a": 1, "b": 1], on: things, expireAfter: 5) }?.code == .badRequest)
        #expect(errorOf { try test.createIndex("c", on: things, filter: ["x": ["$no": 1]]) }?.code == .badFilter)

        #expect(
            errorOf { _ = try test.store.catalog.dropIndex("b_1", database: "default", collection: "things") }?.code
                == .noSuchIndex)
        _ = try test.store.catalog.dropIndex("a_1", database: "default", collection: "things")
        #expect(things.secondaryIndexes.isEmpty)
        #expect(try test.reopened().collection().indexes.isEmpty)
    }

    @Test func aDroppedCollectionTakesItsIndexesAlong() throws {
        let test = try TestStore()
        let things = try test.collection()
        let index = try test.createIndex("n", on: things)
        try test.create(["n": 1], in: things)
        _ = try test.store.catalog.dropCollection(database: "default", name: "things")
        #expect(test.engine.entryCount(under: index.id, at: test.engine.appliedLSN)?.count == 0)
        let reopened = try test.reopened()
        #expect(try reopened.collection().indexes.isEmpty)
    }

    @Test func whatReplacesACollectionIsIndexed() throws {
        let test = try TestStore()
        let things = try test.collection()
        try test.createIndex("n", on: things, isUnique: true)
        try test.create(["_id": "a", "n": 1], in: things)
        let replaced = try withBytes([["_id": "b", "n": 1], ["_id": "c", "n": 2]]) {
            try BatchWriter(test.worker).replaceCollection(
                database: "default", name: "things", documents: $0, options: WriteOptions())
        }
        #expect(replaced.result.count == 2)
        #expect(replaced.collection.secondaryIndexes.count == 1)
        #expect(errorOf { try test.create(["n": 2], in: replaced.collection) }?.code == .duplicate)
        try test.checkIndexes(of: replaced.collection)
    }

    @Test func aCheckNamesEntriesThatAreMissingOrTooMany() throws {
        let test = try TestStore()
        let things = try test.collection()
        let index = try test.createIndex("n", on: things)
        for (key, number) in [("a", 1), ("b", 2), ("c", 3)] {
            try test.create(["_id": .string(key), "n": .int(Int64(number))], in: things)
        }
        let whole = try IndexCheck.run(test.engine, things, index)
        #expect(whole.documentCount == 3 && whole.entryCount == 3 && whole.problem == nil)

        let prefix = withUnsafeBytes(of: index.id.bigEndian) { Array($0) }
        let entries = test.engine.makeReader().makeIterator(lowerBound: prefix, upperBound: nil, at: test.engine.appliedLSN)
        try entries.seekToFirst()
        let (key, value) = (Array(entries.key), Array(entries.value))
        func change(_ body: (WriteBatch) -> Void) throws -> String? {
            let batch = WriteBatch()
            body(batch)
            _ = try test.engine.commit(batch, durability: .disk)
            return try IndexCheck.run(test.engine, things, index).problem
        }
        let missing = try change { batch in key.withUnsafeBytes { batch.delete(key: $0) } }
        #expect(missing == "an entry of document 'a' is missing")
        let restored = try change { batch in
            key.withUnsafeBytes { key in value.withUnsafeBytes { batch.put(key: key, value: $0) } }
        }
        #expect(restored == nil)
        // The value of `a` with the key of `c`.
        let stray = try change { batch in
            (key.dropLast() + Array("c".utf8)).withUnsafeBytes { key in value.withUnsafeBytes { batch.put(key: key, value: $0) } }
        }
        #expect(stray == "an entry refers to document 'c', which does not produce it")
    }
}
