import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTestKit
import NexaTextIndex
import NexaWire
import Synchronization
import Testing

/// Rankings equal those of an exhaustive BM25, whatever the history of the index.
struct TextIndexModelTests {
    @Test(arguments: 0..<6 as Range<UInt64>)
    func agreesThroughWritesUpkeepAndCrashes(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        var test = try TestStore(text: .tiny, firstID: TestStore.idBeforeCarry(seed))
        var things = try test.collection()
        var documents = randomWordDocuments(seed % 3 == 0 ? 0 : 150, vocabulary: 40, &random)
        if !documents.isEmpty { try test.write(documents, to: things) }
        if seed % 2 == 0 { try test.createIndex("group", on: things) }
        var upkeep = try test.createTextIndex(on: things)
        var old: (snapshot: Snapshot, reference: ExhaustiveBM25)?
        var (searchCount, segmentCountMax) = (0, 0)
        for _ in 0..<700 {
            let key = "k\(random.below(200))"
            switch random.below(100) {
            case 0..<25:
                let keys = (0...random.below(6)).map { _ in "k\(random.below(200))" }
                let puts = keys.map { key -> MessagePackValue in
                    documents[key] = .random(&random, vocabulary: 40)
                    return ["op": "put", "data": documents[key]!.value(key)]
                }
                _ = try test.batch(operations: puts, in: things)
            case 25..<35:
                documents[key] = nil
                _ = try test.delete(key, in: things)
            case 35..<42 where documents[key] != nil:
                if random.chance(0.5) {
                    documents[key]!.group = random.below(20)
                } else {
                    documents[key]!.title = [random.below(40)]
                }
                _ = try test.update(key, documents[key]!.value(key).without("_id"), in: things)
            case 42..<80:
                for _ in 0...random.below(3) { _ = try upkeep.step(isIdle: random.chance(0.1)) }
                segmentCountMax = max(segmentCountMax, upkeep.segmentCount)
            case 80:
                // The crash may lose the records of the last steps, which are not synced.
                try test.engine.syncLog()
                for _ in 0..<random.below(4) { _ = try upkeep.step(isIdle: true) }
                test.engine.flushLogInline()
                let survivor = test.fileSystem.crashClone(keepUnsynced: 0.5, seed: random.next())
                try test.engine.close()
                test = try TestStore(fileSystem: survivor, text: .tiny)
                things = try test.collection()
                (upkeep, old) = (try test.textUpkeep(of: things), nil)
            case 81...82 where upkeep.index.state == .ready:
                old = (test.engine.makeSnapshot(atLeast: test.engine.appliedLSN), ExhaustiveBM25(documents))
            case 83... where upkeep.index.state == .ready:
                let query = WordQuery.random(&random, vocabulary: 40)
                try test.expectAgreement(query, in: things, with: ExhaustiveBM25(documents))
                if let old, random.chance(0.3) {
                    try test.expectAgreement(query, in: things, with: old.reference, at: old.snapshot)
                }
                searchCount += 1
            default: break
            }
        }
        #expect(searchCount > 30 && segmentCountMax > 3)
        #expect(try TextIndexCheck.problem(test.store, things, upkeep.index) == nil)
        try upkeep.settle()
        #expect(try TextIndexCheck.problem(test.store, things, upkeep.index) == nil)

        // Nothing is left of folded deltas, merged segments or abandoned merges.
        let manifest = try test.manifest(of: things)
        let prefix = CatalogRecord.bytes(of: upkeep.index.id)
        let owners =
            [TextKey.prefix(.manifest, of: upkeep.index.id)]
            + manifest.segments.map { TextKey.prefix(.segment, $0.id, of: upkeep.index.id) }
        let entries = test.engine.makeReader().makeIterator(
            lowerBound: prefix, upperBound: KeySpace.upperBound(ofPrefix: prefix), at: test.engine.appliedLSN)
        try entries.seekToFirst()
        while entries.isValid {
            #expect(owners.contains { entries.key.starts(with: $0) })
            try entries.next()
        }
        #expect(manifest.segments.count <= 2 && upkeep.index.backlogByteCount == 0)
    }

    /// Lists of many blocks over several windows, with a mean length that differs between segments.
    @Test func pruningKeepsTheRankingAndScoresIgnoreTheLayout() throws {
        var random = SeededGenerator(seed: 7)
        var options = TextIndexOptions()
        (options.foldByteCount, options.mergeStepByteCount) = (150_000, 20_000)
        let test = try TestStore(text: options)
        let things = try test.collection()
        var documents = randomWordDocuments(10_000, vocabulary: 2_000, &random)
        try test.write(documents, to: things)
        let upkeep = try test.createTextIndex(on: things)
        try upkeep.settle()
        let rare = try test.expectAgreement(WordQuery(words: [1, 2, 90]), in: things, with: ExhaustiveBM25(documents))
        #expect(rare.report.segmentCount == 1 && rare.report.postingsScored < rare.report.postingsTotal / 2)

        for round in 0..<2 {
            var changed: [String: WordDocument] = [:]
            for _ in 0..<(round == 0 ? 1_500 : 60) {
                var document = WordDocument.random(&random, vocabulary: 2_000)
                document.body += Array(repeating: 3, count: random.below(60))
                changed["k\(random.below(11_000))"] = document
            }
            try test.write(changed, to: things)
            documents.merge(changed) { $1 }
            guard round == 0 else { break }
            // Folds them without merging.
            let folding = try test.textUpkeep(of: things)
            try folding.settle(isIdle: false)
        }
        let reference = ExhaustiveBM25(documents)
        let queries = (0..<25).map { _ in WordQuery.random(&random, vocabulary: 2_000) }
        let before = try queries.map { try test.expectAgreement($0, in: things, with: reference) }
        try upkeep.settle()
        for (query, earlier) in zip(queries, before) {
            let later = try test.expectAgreement(query, in: things, with: reference)
            #expect(later.scores == earlier.scores && later.report.segmentCount < earlier.report.segmentCount)
        }
        #expect(try TextIndexCheck.problem(test.store, things, upkeep.index) == nil)
    }

    @Test func writersRaceTheUpkeepAndSearches() throws {
        let test = try TestStore(text: .tiny)
        let (store, things) = (test.store, try test.collection())
        let upkeep = try test.createTextIndex(on: things)
        let finished = Atomic(0)
        // Every document always has the word 1, so each snapshot must rank all that exist.
        let writers = (0..<2).map { number in
            NexaThread(name: "writer") {
                defer { finished.add(1, ordering: .releasing) }
                var random = SeededGenerator(seed: UInt64(number))
                let worker = store.makeWorker()
                for _ in 0..<600 {
                    let key = "k\(random.below(100))"
                    let document = WordDocument(body: [1, 2 + random.below(30)]).value(key)
                    withBytes(key) { key in
                        #expect(throws: Never.self) { _ = try worker.delete(things, key: key, options: WriteOptions()) }
                    }
                    let error = errorOf {
                        _ = try withBytes(document) { try worker.create(things, document: $0, options: WriteOptions()) }
                    }
                    #expect(error == nil || error?.code == .duplicate)
                }
            }
        }
        while finished.load(ordering: .acquiring) < 2 {
            _ = try upkeep.step(isIdle: true)
            let search = try test.textSearch("w1", in: things) { $0.limit = 200 }
            let stored = try (0..<100).map { "k\($0)" }.sorted().filter { key in
                try withBytes(key) { try test.worker.read(things, key: $0, at: search.lsn, mayBlock: true) != nil }
            }
            #expect(search.keys == stored)
        }
        for writer in writers { writer.join() }
        #expect(try TextIndexCheck.problem(store, things, upkeep.index) == nil)
    }
}
