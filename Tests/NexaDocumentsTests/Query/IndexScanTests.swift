import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaTestKit
import NexaWire
import Testing

/// What an index scan does with more entries than it reads at a time.
struct IndexScanTests {
    private static func key(_ number: Int) -> String { "k\(10_000 + number)" }

    /// Documents k10000, k10001, ..., in tables, with an index over `value`.
    private func store(_ count: Int, isUnique: Bool = false, _ value: (Int) -> Int) throws -> (TestStore, Collection) {
        let test = try TestStore()
        let things = try test.collection()
        let documents = (0..<count).map { number in
            MessagePackValue.map([.init("_id", .string(Self.key(number))), .init("value", .int(Int64(value(number))))])
        }
        _ = try test.batch(documents: documents, in: things)
        let index = try test.createIndex("value", on: things, name: "value", isUnique: isUnique)
        #expect(try test.build(index) == .ready)
        try test.engine.flush()
        return (test, things)
    }

    @Test func manyDocumentsWithOneValueKeepTheOrderOfTheirKeysGoingBackwards() throws {
        let (test, things) = try store(2000) { $0 / 500 }
        let expected = [1500..<2000, 1000..<1500, 500..<1000, 0..<500].flatMap { $0.map(Self.key) }
        #expect(try test.query(sort: ["value": -1], in: things) { $0.hint = "value" }.map(\.id) == expected)
        #expect(try test.pages(of: 300, .null, sort: ["value": -1], in: things, hint: "value") == expected)
        let short = try test.query(["value": ["$lt": 3]], sort: ["value": -1], in: things) {
            $0.hint = "value"
            $0.limit = 3
        }
        #expect(short.map(\.id) == ["k11000", "k11001", "k11002"])
    }

    @Test func differentValuesComeBackwards() throws {
        let (test, things) = try store(1500) { $0 }
        let found = try test.query(["value": ["$lt": 1200]], sort: ["value": -1], in: things) { $0.hint = "value" }
        #expect(found.map(\.id) == (0..<1200).reversed().map(Self.key))
    }

    @Test func documentsThatLieBesideEachOtherAreFoundWithAndWithoutOthersBetweenThem() throws {
        let (test, things) = try store(1000) { $0 % 10 == 9 ? 5000 + $0 : $0 }
        let found = try test.query(["value": ["$gte": 100, "$lt": 400]], in: things) { $0.hint = "value" }
        #expect(found.map(\.id) == (100..<400).filter { $0 % 10 != 9 }.map(Self.key))
        #expect(found.count == 270)
        // Written after the tables, changed, and gone.
        #expect(try test.update("k10105", ["value": 7000], in: things) != nil)
        #expect(try test.delete("k10106", in: things))
        let changed = try test.query(["value": ["$gte": 100, "$lt": 109]], in: things) { $0.hint = "value" }
        #expect(changed.map(\.id) == ["k10100", "k10101", "k10102", "k10103", "k10104", "k10107", "k10108"])
    }

    @Test func aPauseLosesNothing() throws {
        let (test, things) = try store(600) { $0 }
        let cursor = try test.makeQuery(["value": ["$gte": 10]], in: things) { $0.hint = "value" }
        let output = OutputBytes()
        while try cursor.next(into: output, budget: StepBudget(documentCountMax: 7)).outcome != .done { cursor.park() }
        #expect(try output.values().map(\.id) == (10..<600).map(Self.key))
    }

    @Test func aUniqueIndexAnswersAnEqualityByOneLookUp() throws {
        let (test, things) = try store(300, isUnique: true) { 2 * $0 }
        func found(_ value: MessagePackValue) throws -> [String] { try test.query(["value": value], in: things).map(\.id) }
        #expect(try found(40) == ["k10020"])
        #expect(try found(40.0) == ["k10020"])
        #expect(try found(41) == [])
        #expect(try found(["$in": [2, 3, 4]]) == ["k10001", "k10002"])
        #expect(try test.delete("k10020", in: things))
        #expect(try found(40) == [])
        #expect(try test.distinct("value", ["value": 44], in: things, hint: nil) == [44])
        #expect(try test.count(["value": 44], in: things) == 1)
    }
}
