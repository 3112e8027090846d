import NexaDocuments
import NexaQuery
import NexaStorage
import NexaTestKit
import NexaWire
import Testing

/// The number of documents that is known without a look at them, beside the number that a scan finds.
struct DocumentCountTests {
    private static func options(follows: Bool = false) -> EngineOptions {
        var options = EngineOptions.documents(memoryByteCount: 8 << 20)
        options.segmentByteCount = 256 << 10
        // Small memtables: the run goes through flushes and compactions.
        options.memTableByteCount = 256 << 10
        options.follows = follows
        return options
    }

    /// More collections than a memtable has slots for.
    private static let names = (0..<24).map { "c\($0)" }

    private func compare(_ test: TestStore, _ comment: Comment) throws {
        for name in Self.names {
            guard let collection = test.store.catalog.view.collection(database: "default", name: name) else { continue }
            let known = try #require(test.worker.documentCount(collection, at: .max), comment)
            #expect(try known.count == test.count(in: collection), "\(comment), \(name)")
        }
    }

    private func step(_ test: TestStore, _ random: inout SeededGenerator) throws {
        // Few of them get most of the writes.
        let name = Self.names[random.chance(0.7) ? random.below(3) : random.below(Self.names.count)]
        let collection = try test.collection(name)
        let key = "key\(random.below(40))"
        let text = MessagePackValue.string(String(repeating: "t", count: random.below(3000)))
        switch random.below(40) {
        case 0: _ = try test.store.catalog.dropCollection(database: "default", name: name)
        case 1:
            try withBytes(.array((0..<random.below(5)).map { ["_id": .string("new\($0)"), "text": text] })) {
                _ = try BatchWriter(test.worker).replaceCollection(
                    database: "default", name: name, documents: $0, options: WriteOptions())
            }
        case 2..<14: _ = errorOf { try test.create(["_id": .string(key), "text": text], in: collection) }
        case 14..<20: _ = try test.update(key, ["text": text], in: collection) { $0.upserts = random.chance(0.5) }
        case 20..<28: _ = try test.delete(key, in: collection)
        default:
            let operations = (0..<1 + random.below(6)).map { _ -> MessagePackValue in
                let key = MessagePackValue.string("key\(random.below(40))")
                let other = MessagePackValue.string(Self.names[random.below(Self.names.count)])
                let document: MessagePackValue = ["_id": key, "text": text]
                switch random.below(4) {
                case 0: return ["op": "create", "collection": other, "data": document]
                case 1: return ["op": "put", "collection": other, "data": document]
                case 2: return ["op": "update", "key": key, "updates": ["n": 1]]
                default: return ["op": "delete", "key": key]
                }
            }
            _ = try test.batch(operations: operations, in: collection) { $0.isAtomic = false }
        }
    }

    @Test func agreesWithAScan() throws {
        let seed = SeededGenerator.seed(default: UInt64.random(in: 0..<1_000_000))
        print("DocumentCountTests: NEXA_TEST_SEED=\(seed)")
        var random = SeededGenerator(seed: seed)
        var leader = try TestStore(options: Self.options())
        let follower = try TestStore(options: Self.options(follows: true))
        for round in 0..<6 {
            for _ in 0..<TestScale.count(600, small: 200) { try step(leader, &random) }
            try compare(leader, "seed \(seed), round \(round)")
            try leader.engine.waitDurable(leader.engine.reservedLSN)
            try follower.engine.catchUp(with: leader.engine)
            try compare(follower, "seed \(seed), round \(round), follower")
            switch round {
            case 1: try leader.engine.flush()
            case 3:
                let disk = leader.fileSystem.crashClone(keepUnsynced: 0.5, seed: random.next())
                try compare(try TestStore(fileSystem: disk, options: Self.options()), "seed \(seed), after a crash")
            case 4:
                try leader.engine.close()
                leader = try TestStore(fileSystem: leader.fileSystem, options: Self.options())
            default: continue
            }
            try compare(leader, "seed \(seed), behind round \(round)")
        }
    }

    /// What an earlier version left, or a program that does not count: the tables are counted once.
    @Test func whatNobodyCountedIsCountedOnce() throws {
        var silent = Self.options()
        silent.counting = nil
        silent.backgroundWork = .manual
        let before = try TestStore(options: silent)
        let things = try before.collection("c0")
        _ = try before.batch(documents: (0..<300).map { ["_id": .string("k\($0)")] }, in: things)
        try before.engine.flush()
        _ = try before.batch(documents: (300..<400).map { ["_id": .string("k\($0)")] }, in: things)
        #expect(before.worker.documentCount(things, at: .max) == nil)
        try before.engine.close()

        var counting = Self.options()
        counting.backgroundWork = .manual
        let after = try TestStore(fileSystem: before.fileSystem, options: counting)
        let found = try after.collection("c0")
        #expect(after.worker.documentCount(found, at: .max) == nil)
        #expect(try after.delete("k7", in: found))
        #expect(try after.engine.countTables())
        #expect(after.worker.documentCount(found, at: .max)?.count == 399)
        try after.create(["_id": "k7"], in: found)
        try after.engine.flush()
        #expect(try !after.engine.countTables())
        try after.engine.close()

        let again = try TestStore(fileSystem: before.fileSystem, options: counting)
        #expect(again.worker.documentCount(try again.collection("c0"), at: .max)?.count == 400)
    }

    /// What is not on disk yet is left out, as in every read, and the answer waits for nothing.
    @Test func countsWhatIsVisible() throws {
        var options = Self.options()
        options.backgroundWork = .manual
        let test = try TestStore(options: options)
        let (things, others) = (try test.collection("c0"), try test.collection("c1"))
        _ = try test.batch(documents: (0..<10).map { ["_id": .string("k\($0)")] }, in: things)
        try test.engine.syncLog()
        let before = test.engine.visibleLSN
        #expect(try test.delete("k1", in: things))
        try test.create(["_id": "a"], in: others)
        let own = try test.createResult(["_id": "b"], in: things).lsn
        try test.create(["_id": "c"], in: things)
        #expect(test.engine.visibleLSN == before)
        let found = try #require(test.worker.documentCount(things, at: before))
        #expect(found == (10, before))
        #expect(try #require(test.worker.documentCount(others, at: before)) == (0, before))
        // Whoever wrote sees that.
        #expect(try #require(test.worker.documentCount(things, at: own)) == (10, own))
        #expect(try #require(test.worker.documentCount(things, at: own + 1)) == (11, own + 1))
        // A batch in several collections is not told apart: the answer waits for it.
        _ = try test.batch(
            operations: [["op": "create", "collection": "c0", "data": [:]], ["op": "create", "collection": "c1", "data": [:]]],
            in: nil)
        #expect(try #require(test.worker.documentCount(things, at: before)) == (12, own + 2))
        try test.engine.syncLog()
        #expect(try #require(test.worker.documentCount(things, at: test.engine.visibleLSN)) == (12, own + 2))
    }
}
