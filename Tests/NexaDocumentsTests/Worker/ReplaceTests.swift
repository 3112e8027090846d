import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaTestKit
import NexaWire
import Testing

/// A collection that is replaced is there whole at any moment, as it was or as it is.
struct ReplaceTests {
    private static let old: [MessagePackValue] = (0..<20).map { ["_id": .string("old\($0)"), "vector": [1, 2]] }
    private static let new: [MessagePackValue] = (0..<30).map { ["_id": .string("new\($0)"), "vector": [1, 2, 3]] }

    @discardableResult
    private func replace(_ test: TestStore, with documents: [MessagePackValue]) throws -> (collection: Collection, lsn: LSN) {
        var options = WriteOptions()
        options.takesMarkers = true
        return try withBytes(.array(documents)) {
            let (collection, result) = try BatchWriter(test.worker).replaceCollection(
                database: "default", name: "things", documents: $0, options: options)
            return (collection, result.lsn)
        }
    }

    private func ids(_ test: TestStore, _ collection: Collection) throws -> Set<String> {
        Set(try test.query(in: collection).map(\.id))
    }

    @Test func whoKnowsTheOldOneReadsTheNew() throws {
        let test = try TestStore()
        let things = try test.collection()
        _ = try test.batch(documents: Self.old, in: things)
        let before = try test.makeQuery(in: things)
        let (made, lsn) = try replace(test, with: Self.new)
        #expect(made.vectorDimensions == 3)
        for known in [things, made, try test.collection()] { #expect(try ids(test, known) == Set(Self.new.map(\.id))) }
        // A reader at an earlier position has the old one, whichever it knows.
        let output = OutputBytes()
        while try before.next(into: output, budget: StepBudget()).outcome != .done {}
        #expect(Set(try output.values().map(\.id)) == Set(Self.old.map(\.id)))
        #expect(try withBytes("old3") { try test.worker.read(made, key: $0, at: lsn - 1, mayBlock: true) } != nil)
        #expect(try withBytes("new3") { try test.worker.read(made, key: $0, at: lsn - 1, mayBlock: true) } == nil)
        // Who planned a write for the old one hears that it is gone, as behind a drop.
        #expect(errorOf { try test.create(["vector": [1, 2]], in: things) }?.code == .noSuchCollection)
        try test.create(["_id": "more", "vector": [4, 5, 6]], in: made)
        let again = try test.reopened()
        #expect(try ids(again, try again.collection()) == Set(Self.new.map(\.id) + ["more"]))
        #expect(try again.collection().vectorDimensions == 3)
    }

    @Test func aCrashLeavesTheOldOrTheNewWhole() throws {
        let seed = SeededGenerator.seed(default: UInt64.random(in: 0...UInt64.max))
        var random = SeededGenerator(seed: seed)
        let test = try TestStore()
        _ = try test.batch(documents: Self.old, in: try test.collection())
        try test.engine.syncLog()
        var isLast = Self.old
        for round in 0..<40 {
            let next = isLast == Self.old ? Self.new : Self.old
            try replace(test, with: next)
            let disk = test.fileSystem.crashClone(keepUnsynced: [0, 0.5, 1].randomElement(using: &random)!, seed: random.next())
            let after = try TestStore(fileSystem: disk)
            let found = try ids(after, try after.collection())
            #expect(found == Set(isLast.map(\.id)) || found == Set(next.map(\.id)), "seed \(seed), round \(round)")
            try test.engine.syncLog()
            isLast = next
        }
    }

    @Test func whatCannotBeWrittenReplacesNothing() throws {
        let test = try TestStore()
        let things = try test.collection()
        _ = try test.batch(documents: Self.old, in: things)
        let large = MessagePackValue.string(String(repeating: "x", count: 12 << 20))
        for (documents, code) in [
            ([["_id": "a"], ["_id": "a"]], .duplicate), ([["_id": [7]]], .badRequest),
            ([["vector": [1]], ["vector": [1, 2]]], .badRequest),
            ([["_nexadb_collection_marker": true, "_vector_dimensions": 0]], .badRequest),
            (Array(repeating: ["text": large], count: 6), .tooLarge),
        ] as [([MessagePackValue], ErrorCode)] {
            #expect(errorOf { try replace(test, with: documents) }?.code == code)
            #expect(try ids(test, try test.collection()) == Set(Self.old.map(\.id)))
        }
        try test.create(["vector": [1, 2]], in: things)
        // A marker declares, and is no document.
        let (made, _) = try replace(test, with: [["_nexadb_collection_marker": true, "_vector_dimensions": 5]])
        #expect(made.vectorDimensions == 5)
        #expect(try ids(test, made).isEmpty)
    }

    @Test func aCollectionThatWasNotThereIsMade() throws {
        let test = try TestStore()
        let (made, _) = try replace(test, with: Self.new)
        let other = try test.collection("other")
        #expect(other.id != made.id)
        let listener = ChangeDecoderTests.Listener(test)
        try listener.read()
        #expect(listener.told.map(\.kind) == Array(repeating: "insert", count: 30))
    }

    /// Also before the catalog knows the new collection: the record itself names it.
    @Test func changeStreamsTellTheDropAndThenEachDocument() throws {
        let test = try TestStore()
        _ = try test.batch(documents: Array(Self.old.prefix(1)), in: try test.collection())
        try replace(test, with: Array(Self.new.prefix(2)))
        let listener = ChangeDecoderTests.Listener(test)
        try listener.read()
        #expect(listener.told.map(\.kind) == ["insert", "dropCollection", "insert", "insert"])
        #expect(listener.told.map(\.key) == ["old0", nil, "new0", "new1"])
    }

    @Test func followersReplaceWithTheirLeader() throws {
        var options = EngineOptions(memoryByteCount: 64 << 20)
        options.segmentByteCount = 1 << 20
        let leader = try TestStore(options: options)
        options.follows = true
        let follower = try TestStore(options: options)
        _ = try leader.batch(documents: Self.old, in: try leader.collection())
        try leader.engine.waitDurable(leader.engine.reservedLSN)
        try follower.engine.catchUp(with: leader.engine)
        let known = try follower.collection()
        try replace(leader, with: Self.new)
        try leader.engine.waitDurable(leader.engine.reservedLSN)
        try follower.engine.catchUp(with: leader.engine)
        #expect(try ids(follower, known) == Set(Self.new.map(\.id)))
        #expect(known.isDropped)
        #expect(try follower.collection().vectorDimensions == 3)
    }
}
