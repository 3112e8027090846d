import CPostings
import NexaDocumentModel
import NexaDocuments
import NexaTestKit
import NexaTextIndex
import NexaWire
import Testing

struct TextSearchTests {
    /// 2,000 documents with the word 1, in 100 groups. Document `n` also has the word `n + 2`.
    private func store() throws -> (test: TestStore, things: Collection) {
        let test = try TestStore()
        let things = try test.collection()
        try test.createIndex("group", on: things)
        let upkeep = try test.createTextIndex(on: things)
        _ = try test.batch(
            documents: (0..<2_000).map { WordDocument(body: [1, $0 + 2], group: $0 % 100).value("k\($0)") }, in: things)
        try upkeep.settle()
        return (test, things)
    }

    @Test func aSelectiveFilterDoesNotFetchEveryMatch() throws {
        let (test, things) = try store()
        let indexed = try test.textSearch("w1", in: things, filter: ["group": 7]) { $0.limit = 100 }
        #expect(indexed.keys == (0..<20).map { "k\(100 * $0 + 7)" }.sorted())
        #expect(indexed.report.entriesRead == 20 && indexed.report.documentsRead < 60)
        let named = try test.textSearch("w1", in: things, filter: ["_id": ["$in": ["k999", "k5"]]])
        #expect(named.keys == ["k5", "k999"] && named.report.documentsRead < 20)
        let range = try test.textSearch("w1", in: things, filter: ["_id": ["$gte": "k997", "$lte": "k998"]])
        #expect(range.keys == ["k997", "k998"] && range.report.documentsRead < 20)
        #expect(try test.textSearch("w1", in: things, filter: ["body": "w1 w1501"]).keys == ["k1499"])
    }

    @Test func positionsSpareMostFetchesOfAPhrase() throws {
        let test = try TestStore()
        let things = try test.collection()
        try test.createTextIndex(on: things)
        // The words 1 and 2 are 1 to 16 positions apart. Only 1 and 9 are equal modulo 8.
        let documents = (0..<16).map { gap in
            WordDocument(body: [3, 3, 3, 3, 3, 3, 3, 1] + Array(repeating: 3, count: gap) + [2]).value("k\(gap)")
        }
        _ = try test.batch(documents: documents, in: things)
        let search = try test.textSearch("\"w1 w2\"", in: things)
        #expect(search.keys == ["k0"] && search.report.documentsRead == 2)
        #expect(try test.textSearch("\"w1 w3 w3 w2\" \"w3 w1\"", in: things).keys == ["k2"])
    }

    @Test func theMinimumScoreIsInclusive() throws {
        let (test, things) = try store()
        let best = try test.textSearch("w1 w5", in: things).scores[0]
        #expect(try test.textSearch("w1 w5", in: things) { $0.scoreMin = best }.keys == ["k3"])
        #expect(try test.textSearch("w1 w5", in: things) { $0.scoreMin = best.nextUp }.keys == [])
    }

    @Test func aSearchThatMayNotBlockAppliesAFewWritesOnly() throws {
        let (test, things) = try store()
        func inline() throws -> TextSearch { try test.textSearch("w5", in: things) { $0.mayBlock = false } }
        #expect(errorOf { _ = try inline() }?.deferral == .offload)
        _ = try test.textSearch("w5", in: things)
        try test.create(["_id": "new", "title": "w5"], in: things)
        #expect(try inline().keys == ["new", "k3"])
        #expect(try inline().isShort)
        _ = try test.batch(documents: Array(repeating: ["body": "w2"], count: 100), in: things)
        #expect(errorOf { _ = try inline() }?.deferral == .offload)
    }

    @Test func expiredDocumentsAreNotReturned() throws {
        let test = try TestStore()
        let things = try test.collection()
        try test.createIndex("_created_at", on: things, expireAfter: 60)
        try test.createTextIndex(on: things)
        try test.create(["_id": "old", "title": "w1"], in: things)
        test.clock.advance(microseconds: 40_000_000)
        try test.create(["_id": "young", "body": "w1 w2"], in: things)
        #expect(try test.textSearch("w1", in: things) { $0.limit = 1 }.keys == ["old"])
        test.clock.advance(microseconds: 40_000_000)
        #expect(try test.textSearch("w1", in: things) { $0.limit = 1 }.keys == ["young"])
    }

    @Test func aPrefixMayExpandToSoManyLiveTerms() throws {
        let test = try TestStore()
        let things = try test.collection()
        let upkeep = try test.createTextIndex(on: things)
        try test.write(
            ["a": WordDocument(body: Array(1...TextPlan.expansionCountMax)), "b": WordDocument(body: [0])], to: things)
        try upkeep.settle()
        #expect(errorOf { _ = try test.textSearch("w*", in: things) }?.code == .tooLarge)
        _ = try test.delete("b", in: things)
        #expect(try test.textSearch("w*", in: things).keys == ["a"])
    }

    /// Under a sanitizer this also shows that the kernels stay within the list.
    @Test func damagedPostingListsEndInAnErrorOrInHitsOfTheSegment() {
        var random = SeededGenerator(seed: 3)
        var damagedCount = 0
        for count in [5, 400] {
            let postings = (0..<count).map {
                nexa_posting(document: UInt32(23 * $0), frequency: UInt32(1 + $0 % 3), length: 9, positions: 1)
            }
            var encoded = [UInt8](repeating: 0, count: nexa_postings_bound(count))
            let size = nexa_postings_encode(postings, UInt32(count), 9, &encoded)
            for round in 0..<1_500 {
                let cut = round % 5 == 0 ? random.below(size) : size
                var list = Array(encoded[..<(cut + Int(NEXA_POSTINGS_PADDING))])
                list[random.below(round % 2 == 0 ? list.count : min(list.count, 60))] = UInt8(random.below(256))
                list.withUnsafeBufferPointer { list in
                    var search = nexa_bm25_search()
                    (search.terms, search.hits) = (.allocate(capacity: 2), .allocate(capacity: 10))
                    defer {
                        search.terms.deallocate()
                        search.hits.deallocate()
                    }
                    search.terms.initialize(repeating: nexa_bm25_term(), count: 2)
                    for place in 0..<2 { (search.terms[place].list, search.terms[place].size) = (list.baseAddress, cut) }
                    (search.terms[0].idf, search.terms[1].idf, search.term_count) = (1, 2, 2)
                    (search.document_count, search.mean_length, search.segment_mean_length) = (10_000, 9, 9)
                    (search.capacity, search.is_ranked, search.after.score) = (10, true, .max)
                    search.end = search.document_count
                    if !nexa_bm25_begin(&search) || nexa_bm25_run(&search, .max) == NEXA_BM25_DAMAGED { damagedCount += 1 }
                    #expect((0..<Int(search.hit_count)).allSatisfy { search.hits[$0].document < 10_000 })
                }
            }
        }
        #expect(damagedCount > 300)
    }

    @Test func mergesAreTieredUnderWritesAndGeometricWhenIdle() {
        func pick(_ counts: [Int], deleted: Int = 0, isIdle: Bool) -> [Int] {
            let segments = counts.enumerated().map { id, count in
                var segment = TextManifest.Segment(id: UInt64(id))
                (segment.documentCount, segment.byteCount, segment.deletedCount) = (count, 50 * count, id == 0 ? deleted : 0)
                return segment
            }
            return MergePolicy.pick(segments, documentCountMax: 10_000, isIdle: isIdle).map { counts[Int($0)] }
        }
        #expect(pick([900, 10, 10, 10, 10, 10, 10, 10], isIdle: false) == [])
        #expect(pick([900, 10, 10, 10, 10, 10, 10, 10, 70], isIdle: false) == [10, 10, 10, 10, 10, 10, 10, 70])
        #expect(pick([900, 10, 70], isIdle: true) == [10, 70])
        #expect(pick([900, 100, 10], isIdle: true) == [])
        #expect(pick([6_000, 5_000], isIdle: true) == [])
        #expect(pick([1_000], deleted: 200, isIdle: false) == [] && pick([1_000], deleted: 200, isIdle: true) == [1_000])
    }
}
