import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaTestKit
import NexaText
import NexaTextIndex
import NexaWire
import Testing

/// The life cycle of a text index: the catalog, followers, upgrades, limits and damage.
struct TextIndexTests {
    private var random = SeededGenerator(seed: 1)

    private func follower(text: TextIndexOptions = .tiny) throws -> TestStore {
        var options = EngineOptions.documents(memoryByteCount: 64 << 20)
        (options.segmentByteCount, options.follows) = (1 << 20, true)
        return try TestStore(options: options, text: text)
    }

    private func sync(_ leader: TestStore, _ follower: TestStore) throws -> Collection {
        try leader.engine.syncLog()
        try follower.engine.catchUp(with: leader.engine)
        return try #require(follower.store.catalog.view.collection(database: "default", name: "things"))
    }

    @Test func aCollectionHasOneTextIndexUnderAFreeName() throws {
        let test = try TestStore()
        let things = try test.collection()
        func create(_ keys: MessagePackValue, name: String? = nil) throws -> Bool {
            let definition = try TextIndexDefinition(keys: keys, text: [:], name: name)
            return try test.store.catalog.createIndex(definition, database: "default", collection: "things").isNew
        }
        #expect(errorOf { _ = try test.textSearch("a", in: things) }?.code == .noSuchIndex)
        try test.createIndex("n", on: things, name: "taken")
        #expect(errorOf { _ = try create("a", name: "taken") }?.code == .conflict)
        for keys: MessagePackValue in [[], ["a": -1], ["a", "a"], "$**", 3] {
            #expect(errorOf { _ = try create(keys) }?.code == .badRequest)
        }
        let spellings: [MessagePackValue] = [["a", "b.c"], ["a": "text", "b.c": 1], [["a", 1], ["b.c", "text"]]]
        #expect(try spellings.map { try create($0) } == [true, false, false])
        #expect(errorOf { _ = try create("b") }?.code == .conflict)
        #expect(errorOf { try test.createIndex("m", on: things, name: "a_text_b.c_text") }?.code == .conflict)
        try test.create(["_id": "x", "b": ["c": ["running dogs"]]], in: things)
        #expect(try test.textSearch("run", in: things).keys == ["x"])
        _ = try test.store.catalog.dropIndex("a_text_b.c_text", database: "default", collection: "things")
        #expect(errorOf { _ = try test.textSearch("run", in: things) }?.code == .noSuchIndex)
        #expect(try test.reopened().collection().textIndex == nil)
    }

    @Test func onlyChangedTextWritesADelta() throws {
        let test = try TestStore()
        let things = try test.collection()
        let index = try test.createTextIndex(on: things).index
        try test.create(["_id": "none", "body": 5], in: things)
        #expect(index.writtenByteCount == 0)
        try test.create(["_id": "a", "body": "w1"], in: things)
        let written = index.writtenByteCount
        _ = try test.update("a", ["group": 2], in: things)
        #expect(written > 0 && index.writtenByteCount == written)
        // The same string in a field of another weight is a change.
        _ = try test.update("a", ["title": "w1", "body": nil], in: things)
        #expect(index.writtenByteCount > written)
    }

    @Test mutating func aFollowerRanksAsTheLeaderAndFinishesItsWork() throws {
        let (leader, follower) = (try TestStore(text: .tiny), try follower())
        let things = try leader.collection()
        var documents = randomWordDocuments(100, vocabulary: 30, &random)
        try leader.write(documents, to: things)
        let upkeep = try leader.createTextIndex(on: things)
        let followed = try sync(leader, follower)
        #expect(errorOf { _ = try follower.textSearch("w1", in: followed) }?.message.contains("being built") == true)
        try upkeep.settle()
        for round in 0..<30 {
            let changed = ["k\(random.below(120))": WordDocument.random(&random, vocabulary: 30)]
            documents.merge(changed) { $1 }
            try leader.write(changed, to: things)
            _ = try upkeep.step(isIdle: round % 4 == 0)
            _ = try sync(leader, follower)
            try follower.expectAgreement(.random(&random, vocabulary: 30), in: followed, with: ExhaustiveBM25(documents))
        }
        try follower.engine.beginEpoch(leader.engine.epoch + 1)
        documents["k1"] = WordDocument(title: [7, 7])
        try follower.write(["k1": documents["k1"]!], to: followed)
        try follower.textUpkeep(of: followed).settle()
        try follower.expectAgreement(WordQuery(words: [1, 7], limit: 200), in: followed, with: ExhaustiveBM25(documents))
    }

    @Test mutating func aReplacedCollectionKeepsItsIndex() throws {
        let (leader, follower) = (try TestStore(text: .tiny), try follower())
        let things = try leader.collection()
        let old = randomWordDocuments(100, vocabulary: 30, &random)
        let upkeep = try leader.createTextIndex(on: things)
        try leader.write(old, to: things)
        for _ in 0..<4 { _ = try upkeep.step(isIdle: false) }
        let query = WordQuery(words: [1, 5], limit: 200)
        let before = try leader.expectAgreement(query, in: things, with: ExhaustiveBM25(old))
        try follower.expectAgreement(query, in: sync(leader, follower), with: ExhaustiveBM25(old))
        let new = randomWordDocuments(30, vocabulary: 30, &random)
        let made = try withBytes(.array(new.map { $1.value($0) })) {
            try BatchWriter(leader.worker).replaceCollection(
                database: "default", name: "things", documents: $0, options: WriteOptions()
            )
            .collection
        }
        try leader.expectAgreement(query, in: made, with: ExhaustiveBM25(new))
        try upkeep.settle()
        for known in [things, made] { try leader.expectAgreement(query, in: known, with: ExhaustiveBM25(new)) }
        try leader.expectAgreement(query, in: made, with: ExhaustiveBM25(old), at: before.snapshot)
        try follower.expectAgreement(query, in: sync(leader, follower), with: ExhaustiveBM25(new))
    }

    @Test mutating func anotherAnalyzerRefusesSearchesUntilItHasRebuiltTheIndex() throws {
        let first = try TestStore(text: .tiny)
        var documents = randomWordDocuments(60, vocabulary: 30, &random)
        try first.write(documents, to: first.collection())
        try first.createTextIndex(on: first.collection()).settle()
        try first.engine.close()
        var upgraded = TextIndexOptions.tiny
        upgraded.analyzerRevision = 1
        let (leader, old) = (try TestStore(fileSystem: first.fileSystem, text: upgraded), try follower())
        let things = try leader.collection()
        func refuses(_ test: TestStore, _ collection: Collection) -> Bool {
            errorOf { _ = try test.textSearch("w1", in: collection) }?.message.contains("another version of the analyzer") == true
        }
        #expect(things.textIndex?.state == .building && refuses(leader, things))
        let query = WordQuery(words: [1, 2], limit: 200)
        try old.expectAgreement(query, in: sync(leader, old), with: ExhaustiveBM25(documents))

        // One delta of the new analyzer is enough, even before the rebuild begins.
        documents["new"] = WordDocument(body: [1])
        try leader.write(["new": documents["new"]!], to: things)
        #expect(refuses(old, try sync(leader, old)))
        try leader.textUpkeep(of: things).settle()
        #expect(things.textIndex?.state == .ready)
        #expect(refuses(old, try sync(leader, old)))
        try leader.expectAgreement(query, in: things, with: ExhaustiveBM25(documents))
    }

    @Test func anOversizedDocumentIsRefusedOrFailsTheBuild() throws {
        let test = try TestStore()
        let things = try test.collection()
        let huge = WordDocument(body: Array(0...DocumentTerms.termCountMax)).value("huge")
        try test.create(huge, in: things)
        let upkeep = try test.createTextIndex(on: things)
        try upkeep.settle()
        #expect(upkeep.index.state.name == "failed")
        #expect(errorOf { _ = try test.textSearch("w1", in: things) }?.message.contains("_id 'huge'") == true)
        _ = try test.delete("huge", in: things)
        try test.createTextIndex(on: things).settle()
        #expect(errorOf { try test.create(huge, in: things) }?.code == .tooLarge)
        #expect(try test.read("huge", in: things) == nil)
        #expect(try test.textSearch("w1", in: things).keys == [])
    }

    @Test func theBacklogOfDeltasIsBounded() throws {
        var options = TextIndexOptions()
        options.backlogByteCountMax = 10
        let test = try TestStore(text: options)
        let things = try test.collection()
        let upkeep = try test.createTextIndex(on: things)
        try test.create(["body": "w1 w2"], in: things)
        #expect(errorOf { try test.create(["body": "w1"], in: things) }?.code == .overloaded)
        try upkeep.settle()
        try test.create(["body": "w1"], in: things)
    }

    @Test(arguments: ["document", "delta", "page", "posting"])
    mutating func theCheckFindsDamage(_ kind: String) throws {
        let test = try TestStore()
        let things = try test.collection()
        try test.write(randomWordDocuments(200, vocabulary: 30, &random), to: things)
        let upkeep = try test.createTextIndex(on: things)
        try upkeep.settle()
        #expect(try TextIndexCheck.problem(test.store, things, upkeep.index) == nil)
        let (id, segment) = (upkeep.index.id, try test.manifest(of: things).segments[0])
        let batch = WriteBatch()
        switch kind {
        case "document":
            try test.write(["gone": WordDocument(body: [1])], to: things)
            (things.keySpace.lower + "gone".utf8).withUnsafeBytes { batch.delete(key: $0) }
        case "delta":
            let key = try test.textSearch("w1", in: things).keys[0]
            (TextKey.prefix(.delta, 1 << 40, of: id) + key.utf8).withUnsafeBytes { TextKey.put(.none, as: $0, to: batch) }
        case "page": TextKey.withPage(1, ofSegment: segment.id, id) { batch.delete(key: $0) }
        default:
            try TextKey.withPage(UInt32(segment.pageCount - 3), ofSegment: segment.id, id) { key in
                var value = Array(try #require(try test.engine.makeReader().get(key, at: .max)).bytes)
                value[value.count - 2] ^= 1
                value.withUnsafeBytes { batch.put(key: key, value: $0) }
            }
        }
        _ = try test.engine.commit(batch, durability: .os)
        #expect(try TextIndexCheck.problem(test.store, things, upkeep.index) != nil)
    }
}
