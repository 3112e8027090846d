import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaTestKit
import NexaWire
import Testing

/// Values of unique indexes are free when the time of their document has come, whether it was removed yet or not.
struct ExpiredOwnerTests {
    private let test: TestStore
    private let people: Collection

    init() throws {
        test = try TestStore()
        people = try test.collection("people")
        try test.createIndex("mail", on: people, isUnique: true, isSparse: true)
        try test.createIndex("until", on: people, expireAfter: 0)
    }

    private static func time(_ seconds: Int64) -> MessagePackValue {
        .ext(-1, withUnsafeBytes(of: UInt32(TestStore.startOfTime / 1_000_000 + seconds).bigEndian) { Array($0) })
    }

    /// Some that have ended, each with the mail of its name, and one that has not.
    private func fill(_ names: [String]) throws {
        for name in names {
            try test.create(["_id": .string("old " + name), "mail": .string(name), "until": Self.time(-5)], in: people)
        }
        try test.create(["_id": "live", "mail": "live"], in: people)
    }

    private func changeAll(
        _ filter: MessagePackValue, _ body: MessagePackValue, _ adjust: (inout FilterChangeSpec) -> Void = { _ in }
    ) throws -> FilterChangeProgress {
        try withBytes(filter) { filter in
            try withBytes(body) { body in
                var spec = FilterChangeSpec(.update)
                (spec.filter, spec.body, spec.isMany) = (filter, body, true)
                adjust(&spec)
                let change = try FilterWriter(test.worker).begin(people, spec)
                while try !change.step(test.worker, budget: StepBudget()) {}
                return change.progress
            }
        }
    }

    @Test func everyWriteTakesThem() throws {
        try fill(["a", "b", "c", "d", "e", "f", "g"])
        try test.create(["_id": "1", "mail": "a"], in: people)
        #expect(try test.update("1", ["mail": "b"], in: people)?["mail"] == "b")
        #expect(try test.batch(documents: [["_id": "2", "mail": "c"], ["_id": "3", "mail": "d"]], in: people).count == 2)
        #expect(try changeAll(["_id": "2"], ["$set": ["mail": "e"]]).modifiedCount == 1)
        #expect(try changeAll(["mail": "f"], ["$set": ["n": 1]]) { $0.options.upserts = true }.upsertedKey != nil)
        let made = try withOperationID(operationBytes(1)) { operation in
            try withBytes(["_id": "4", "mail": "g"]) {
                try test.worker.create(people, document: $0, options: WriteOptions(), operation: operation).lsn
            }
        }
        #expect(made > 0)
        let mails = try test.query(in: people).map { $0["mail"]?.stringValue ?? "" }.sorted()
        #expect(mails == ["b", "d", "e", "f", "g", "live"])
        // Old ones are gone, all of them by now.
        #expect(test.engine.entryCount(under: people.id, at: test.engine.appliedLSN)?.count == 6)
        try test.checkIndexes(of: people)
    }

    @Test func othersKeepTheirs() throws {
        try fill(["a"])
        let error = errorOf { try test.create(["_id": "1", "mail": "live"], in: people) }
        #expect(error?.code == .duplicate && error?.message.contains("'live'") ?? false)
        // One item is refused, and the other one takes what is free.
        let some = try test.batch(documents: [["_id": "1", "mail": "live"], ["_id": "2", "mail": "a"]], in: people) {
            ($0.isAtomic, $0.isOrdered) = (false, false)
        }
        #expect(some.count == 1 && some.errors.map(\.index) == [0] && some.errors.map(\.code) == [.duplicate])
        #expect(errorOf { _ = try test.update("2", ["mail": "live"], in: people) }?.code == .duplicate)
        #expect(try test.query(in: people).map(\.id) == ["2", "live"])
        try test.checkIndexes(of: people)
    }

    @Test func aBatchTakesManyAtOnce() throws {
        let count = 600
        func documents(_ name: String, _ time: Int64) -> [MessagePackValue] {
            (0..<count).map {
                ["_id": .string("\(name) \($0)"), "mail": .string("m\($0)"), "until": Self.time(time)]
            }
        }
        #expect(try test.batch(documents: documents("old", -1), in: people).count == count)
        #expect(try test.batch(documents: documents("new", 9), in: people).count == count)
        #expect(try test.count(in: people) == count)
        try test.checkIndexes(of: people)
    }

    @Test func aThreadThatMustNotBlockLeavesThemToAnotherOne() throws {
        try fill(["a"])
        let error = errorOf { try test.create(["_id": "1", "mail": "a"], in: people) { $0.mayBlock = false } }
        #expect(error?.deferral == .offload)
        try test.create(["_id": "1", "mail": "a"], in: people)
    }

    @Test func writesAndTheSweepMeet() throws {
        let (store, people) = (test.store, people)
        let isDone = NexaCondition()
        nonisolated(unsafe) var hasEnded = false
        let sweeper = NexaThread(name: "sweeper") {
            let worker = store.makeWorker()
            while !isDone.withLock({ hasEnded }) {
                for index in people.secondaryIndexes {
                    guard let sweep = TTLSweep(worker, people, index) else { continue }
                    while (try? sweep.step()) == false {}
                }
            }
        }
        defer {
            isDone.withLock { hasEnded = true }
            sweeper.join()
        }
        // Each one has ended when the next one comes.
        for number in 0..<500 {
            try test.create(["_id": .string("k\(number)"), "mail": "same", "until": Self.time(-1)], in: people)
        }
    }

    @Test func aUniqueIndexIsBuiltOverThem() throws {
        for (key, seconds) in [("a", -9), ("b", 9), ("c", -9), ("d", -8)] as [(String, Int64)] {
            try test.create(["_id": .string(key), "name": "x", "until": Self.time(seconds)], in: people)
        }
        #expect(try test.build(try test.createIndex("name", on: people, isUnique: true)) == .ready)
        #expect(errorOf { try test.create(["_id": "e", "name": "x"], in: people) }?.code == .duplicate)
        try test.checkIndexes(of: people)
        let live = try test.collection("live")
        for key in ["a", "b"] { try test.create(["_id": .string(key), "name": "x"], in: live) }
        let state = try test.build(try test.createIndex("name", on: live, isUnique: true))
        #expect(state == .failed("Documents 'a' and 'b' have the same value, and the index is unique"))
    }
}
