import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaTestKit
import NexaWire
import Testing

/// Batches that bring many keys in order, as imports do: the node looks at the range of the keys, not at each of them.
struct NewDocumentsTests {
    /// "k000" to "k999".
    private func documents(_ numbers: some Sequence<Int>) -> [MessagePackValue] {
        numbers.map { ["_id": .string("k\(String($0 + 1000).dropFirst())"), "n": .int(Int64($0))] }
    }

    private func goOn(_ request: inout BatchRequest) {
        request.isAtomic = false
        request.isOrdered = false
    }

    @Test func areWrittenWholeWithOneRecord() throws {
        let test = try TestStore()
        let things = try test.collection()
        let before = test.engine.appliedLSN
        let outcome = try test.batch(documents: documents(0..<100), in: things)
        #expect(outcome.lsn == before + 1)
        #expect(outcome.count == 100)
        #expect(outcome.keys.first == "k000")
        #expect(outcome.keys.last == "k099")
        let document = try #require(try test.read("k042", in: things))
        #expect(document["n"] == 42)
        #expect(document["_created_at"] == "2026-11-22T14:22:46.595872Z")
        #expect(try test.count(in: things) == 100)
    }

    @Test(arguments: [false, true]) func oneThatExistsIsRefused(isFlushed: Bool) throws {
        let test = try TestStore()
        let things = try test.collection()
        try test.create(["_id": "k050", "n": "earlier"], in: things)
        if isFlushed { try test.engine.flush() }
        let atomic = errorOf { _ = try test.batch(documents: documents(0..<100), in: things) }
        #expect(atomic?.code == .duplicate)
        #expect(atomic?.details.contains(.init("index", 50)) == true)
        #expect(try test.count(in: things) == 1)
        let outcome = try test.batch(documents: documents(0..<100), in: things, goOn)
        #expect(outcome.count == 99)
        #expect(outcome.errors.map(\.index) == [50])
        #expect(outcome.errors.map(\.code) == [.duplicate])
        #expect(try test.read("k050", in: things)?["n"] == "earlier")
    }

    @Test func aKeyThatWasDeletedIsFree() throws {
        let test = try TestStore()
        let things = try test.collection()
        try test.create(["_id": "k050"], in: things)
        #expect(try test.delete("k050", in: things))
        #expect(try test.batch(documents: documents(0..<100), in: things).count == 100)
    }

    @Test func otherDocumentsBetweenThemStay() throws {
        let test = try TestStore()
        let things = try test.collection()
        #expect(try test.batch(documents: documents(stride(from: 0, to: 200, by: 2)), in: things).count == 100)
        #expect(try test.batch(documents: documents(stride(from: 1, to: 200, by: 2)), in: things).count == 100)
        #expect(try test.query(in: things).map { $0["n"]?.intValue } == (0..<200).map { Int64($0) })
    }

    @Test func whatIsNoDocumentIsLeftOut() throws {
        let test = try TestStore()
        let things = try test.collection()
        var batch = documents(0..<100)
        batch[10] = 7
        batch[20] = ["_id": [20]]
        let outcome = try test.batch(documents: batch, in: things, goOn)
        #expect(outcome.errors.map(\.index) == [10, 20])
        #expect(outcome.errors.map(\.code) == [.badRequest, .badRequest])
        #expect(try test.count(in: things) == 98)
    }

    @Test func anUpdateOfOneThatIsNotThereFails() throws {
        let test = try TestStore()
        let things = try test.collection()
        var operations = documents(0..<100).map { ["op": "put", "data": $0] as MessagePackValue }
        operations[30] = ["op": "update", "key": "k030", "updates": ["n": 1]]
        operations[40] = ["op": "update", "key": "k040", "updates": ["n": 1], "upsert": true]
        operations[50] = ["op": "delete", "key": "k050"]
        let outcome = try test.batch(operations: operations, in: things, goOn)
        #expect(outcome.errors.map(\.index) == [30, 50])
        #expect(outcome.errors.map(\.code) == [.conflict, .conflict])
        #expect(try test.count(in: things) == 98)
    }

    @Test func ofTwoWritersOneGetsEachKey() async throws {
        let test = try TestStore()
        let things = try test.collection()
        let store = test.store
        let rounds = (0..<19).map { round in MessagePackValue.array(documents(round * 50..<round * 50 + 100)) }
        let written = await withTaskGroup(of: Int.self) { group in
            for _ in 0..<3 {
                group.addTask {
                    let worker = store.makeWorker()
                    var count = 0
                    for round in rounds {
                        withBytes(round) { bytes in
                            withBytes("default") { database in
                                var request = BatchRequest(items: .documents(bytes), database: database, collection: things)
                                request.isAtomic = false
                                request.isOrdered = false
                                count += (try? BatchWriter(worker).write(request).count) ?? 0
                            }
                        }
                    }
                    return count
                }
            }
            return await group.reduce(0, +)
        }
        // The batches overlap by half.
        #expect(written == 1000)
        #expect(try test.count(in: things) == 1000)
    }
}
