import NexaDocuments
import NexaStorage
import NexaTestKit
import NexaWire
import Testing

/// Documents that end by themselves.
struct TTLTests {
    /// Seconds since 1970 at which the clock of a `TestStore` stands.
    private static let now = TestStore.startOfTime / 1_000_000

    private static func time(_ seconds: Int64) -> MessagePackValue {
        .ext(-1, withUnsafeBytes(of: UInt32(now + seconds).bigEndian) { Array($0) })
    }

    private func sweep(_ test: TestStore, _ collection: Collection) throws -> Int {
        var count = 0
        for index in collection.secondaryIndexes {
            guard let sweep = TTLSweep(test.worker, collection, index) else { continue }
            while try !sweep.step() {}
            count += sweep.removedCount
        }
        return count
    }

    @Test func documentsEndAtTheirTime() throws {
        let test = try TestStore()
        let sessions = try test.collection("sessions")
        try test.createIndex("seen", on: sessions, expireAfter: 60)
        let documents: [MessagePackValue] = [
            ["_id": "a", "seen": Self.time(0)], ["_id": "b", "seen": Self.time(-61)],
            ["_id": "c", "seen": "2026-11-22T14:20:00Z"],
            ["_id": "d", "seen": "2026-11-22T14:22:30.5"], ["_id": "e", "seen": 5], ["_id": "f"],
            ["_id": "g", "seen": "1 day ago"],
            ["_id": "h", "seen": [Self.time(100), Self.time(-100)]],
        ]
        for document in documents { try test.create(document, in: sessions) }
        func keys() throws -> [String] { try test.query(in: sessions).map(\.id) }
        #expect(try keys() == ["a", "d", "e", "f", "g"])
        #expect(try test.count(in: sessions) == 5)
        #expect(try test.read("b", in: sessions) == nil && test.read("h", in: sessions) == nil)
        #expect(try test.read("a", in: sessions) != nil)
        // Nothing is removed yet.
        let collectionID = sessions.id
        func storedCount() -> Int? { test.engine.entryCount(under: collectionID, at: test.engine.appliedLSN)?.count }
        #expect(storedCount() == 8)

        test.clock.advance(microseconds: 61_000_000)
        #expect(try keys() == ["e", "f", "g"])
        #expect(try sweep(test, sessions) == 5)
        #expect(storedCount() == 3)
        #expect(try sweep(test, sessions) == 0)
        try test.checkIndexes(of: sessions)
    }

    @Test func fractionsOfASecondCount() throws {
        let test = try TestStore()
        let sessions = try test.collection("sessions")
        try test.createIndex("until", on: sessions, expireAfter: 1)
        // 700 ms after the clock, to which the index adds a second. `startOfTime` is no whole second.
        let end = TestStore.startOfTime + 700_000
        let bits = UInt64(end % 1_000_000 * 1000) << 34 | UInt64(end / 1_000_000)
        let date = MessagePackValue.ext(-1, withUnsafeBytes(of: bits.bigEndian) { Array($0) })
        try test.create(["_id": "a", "until": date], in: sessions)
        test.clock.jump(microseconds: 1_699_000)
        #expect(try test.read("a", in: sessions) != nil)
        test.clock.jump(microseconds: 1_000)
        #expect(try test.read("a", in: sessions) == nil)
    }

    @Test func whatHasEndedIsNotThereForWrites() throws {
        let test = try TestStore()
        let sessions = try test.collection("sessions")
        // The document itself says when.
        try test.createIndex(["until": -1], on: sessions, isUnique: true, expireAfter: 0)
        for (place, key) in ["a", "b", "c", "d"].enumerated() {
            try test.create(["_id": .string(key), "until": Self.time(Int64(place) - 9)], in: sessions)
        }
        #expect(try test.update("a", ["n": 2], in: sessions) == nil)
        #expect(try !test.delete("b", in: sessions))
        let made = try test.create(["_id": "c", "until": Self.time(99)], in: sessions)
        #expect(made["_created_at"] == made["_updated_at"])
        #expect(try test.batch(documents: [["_id": "d", "until": Self.time(98)]], in: sessions).count == 1)
        #expect(try test.query(in: sessions).map(\.id) == ["c", "d"])
        try test.checkIndexes(of: sessions)
    }

    @Test func aPartialIndexEndsItsMatchesAlone() throws {
        let test = try TestStore()
        let things = try test.collection()
        try test.createIndex("at", on: things, filter: ["draft": true], expireAfter: 0)
        try test.create(["_id": "a", "at": Self.time(-5), "draft": true], in: things)
        try test.create(["_id": "b", "at": Self.time(-5)], in: things)
        #expect(try test.query(in: things).map(\.id) == ["b"])
        #expect(try sweep(test, things) == 1)
        #expect(try test.query(in: things).map(\.id) == ["b"])
    }
}
