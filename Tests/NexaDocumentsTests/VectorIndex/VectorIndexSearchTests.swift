import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaTestKit
import NexaVectorIndex
import NexaWire
import Synchronization
import Testing

/// Searches by a vector index find what the exact search finds, with few exceptions, whatever was written meanwhile.
struct VectorIndexSearchTests {
    /// A store with `count` documents `k0`, `k1` ... and a vector index that is built.
    private final class Fixture {
        let test: TestStore
        let things: Collection
        var vectors: ClusteredVectors
        let seed: UInt64
        private(set) var current: [[Float]] = []
        private let index: VectorIndex

        init(
            _ count: Int, dimensions: Int, metric: VectorMetric = .cosine, precision: VectorPrecision? = nil,
            groupCount: Int = 60, seed defaultSeed: UInt64
        ) throws {
            seed = SeededGenerator.seed(default: defaultSeed)
            vectors = ClusteredVectors(dimensions: dimensions, groupCount: groupCount, seed: seed)
            var options = VectorIndexOptions()
            options.vectorCountMin = 1_000
            options.partitionVectorCount = 64
            options.seed = seed
            test = try TestStore(vectors: options)
            things = try test.collection()
            index = try test.createVectorIndex(on: things, dimensions: dimensions, metric: metric, precision: precision)
            try add(count)
            try settle()
            #expect(index.current != nil)
        }

        /// Builds and folds until nothing is to be done.
        func settle() throws { try test.keep(index, of: things) }

        func add(_ count: Int) throws {
            var documents: [MessagePackValue] = []
            for _ in 0..<count {
                documents.append(document(current.count, vectors.next()))
            }
            for start in stride(from: 0, to: count, by: 500) {
                _ = try test.batch(documents: Array(documents[start..<min(count, start + 500)]), in: things)
            }
        }

        private func document(_ number: Int, _ vector: [Float]) -> MessagePackValue {
            if number == current.count { current.append(vector) } else { current[number] = vector }
            return ["_id": .string("k\(number)"), "n": .int(Int64(number)), "vector": .floats(vector)]
        }

        /// Gives another vector to a document.
        func replace(_ number: Int) throws {
            let changed = document(number, vectors.next())
            #expect(try test.update("k\(number)", ["vector": changed["vector"] ?? .null], in: things) != nil)
        }

        /// The share of the exact results that the index finds, for `count` new vectors.
        func recall(
            _ count: Int = 50, filter: MessagePackValue = .null, limit: Int = 10, metric: VectorMetric = .cosine,
            length: Float = 1, effort: SearchEffort = .balanced
        ) throws -> Double {
            var (found, wanted) = (0, 0)
            for _ in 0..<count {
                let query = WantedVectors.vector(.floats(vectors.next().map { length * $0 }))
                var report: VectorSearch.Report?
                let hits = try test.search(query, filter: filter, in: things, report: &report) {
                    ($0.limit, $0.metric, $0.effort) = (limit, metric, effort)
                }
                let exact = try test.search(query, filter: filter, in: things) {
                    ($0.limit, $0.metric, $0.isExact) = (limit, metric, true)
                }
                #expect(hits.count == exact.count, "seed \(seed), \(filter)")
                #expect(Set(hits.map(\.id)).count == hits.count)
                let scores = Dictionary(uniqueKeysWithValues: exact.map { ($0.id, $0.score) })
                for hit in hits {
                    if let score = scores[hit.id] { #expect(score == hit.score, "a score is exact") }
                }
                found += hits.count { scores[$0.id] != nil }
                wanted += exact.count
            }
            return wanted == 0 ? 1 : Double(found) / Double(wanted)
        }
    }

    @Test(arguments: [(VectorMetric.cosine, 128), (.l2, 32), (.dot, 96)])
    func findsWhatTheExactSearchFinds(_ metric: VectorMetric, _ dimensions: Int) throws {
        let fixture = try Fixture(12_000, dimensions: dimensions, metric: metric, seed: 31)
        var report: VectorSearch.Report?
        _ = try fixture.test.search(.vector(.floats(fixture.vectors.next())), in: fixture.things, report: &report) {
            $0.metric = metric
        }
        guard case .vectorIndex = report?.access else {
            Issue.record("\(String(describing: report))")
            return
        }
        #expect(report?.vectorsCompared ?? .max < 6_000)
        #expect(try fixture.recall(metric: metric) >= 0.95, "seed \(fixture.seed)")
        #expect(try fixture.recall(limit: 100, metric: metric) >= 0.95, "seed \(fixture.seed)")
    }

    /// In a single group the neighbours lie in most of the partitions, in many groups in few.
    @Test(arguments: [(1, 48), (1, 8), (2_000, 16)])
    func effortsFindTheirShareOfAnyVectors(_ groupCount: Int, _ dimensions: Int) throws {
        let fixture = try Fixture(8_000, dimensions: dimensions, groupCount: groupCount, seed: 41)
        for (effort, least) in [(SearchEffort.fast, 0.85), (.balanced, 0.94), (.thorough, 0.98)] {
            for limit in [10, 50] {
                #expect(
                    try fixture.recall(200, limit: limit, effort: effort) >= least, "seed \(fixture.seed), \(effort), \(limit)")
            }
        }
    }

    @Test(arguments: VectorPrecision.allCases)
    func everyPrecisionFindsTheNearest(_ precision: VectorPrecision) throws {
        let fixture = try Fixture(3_000, dimensions: 100, precision: precision, seed: 42)
        for number in stride(from: 0, to: 3_000, by: 5) { try fixture.replace(number) }
        let least = precision == .float32 ? 1 : 0.97
        #expect(try fixture.recall(effort: .percentage(100)) >= least, "seed \(fixture.seed)")
        #expect(try fixture.test.checkVectorIndexes(of: fixture.things) == 1)
    }

    /// Unclustered vectors at the least effort: deeper searches often find what earlier pages
    /// missed.
    @Test(arguments: [MessagePackValue.null, ["n": ["$mod": [4, 1]]]])
    func pagesNeverRepeatADocument(_ filter: MessagePackValue) throws {
        let fixture = try Fixture(4_000, dimensions: 100, groupCount: 1, seed: 44)
        var lateCount = 0
        for round in 0..<12 {
            let query = round % 4 == 3 ? WantedVectors.like("k\(round)") : .vector(.floats(fixture.vectors.next()))
            let (limit, pageCount) = [(10, 9), (3, 12), (150, 5)][round % 3]
            func page(_ skip: Int) throws -> [VectorHit] {
                try fixture.test.search(query, filter: filter, in: fixture.things) {
                    ($0.limit, $0.skip, $0.effort) = (limit, skip, .fast)
                }
            }
            let pages = try (0..<pageCount).map { try page($0 * limit) }
            #expect(Set(pages.joined().map(\.id)).count == limit * pageCount, "seed \(fixture.seed), round \(round)")
            #expect(pages.allSatisfy { $0.map(\.score) == $0.map(\.score).sorted(by: >) })
            lateCount += zip(pages, pages.dropFirst()).count { $1[0].score > $0[limit - 1].score }
            // A page across two tiers has the end of one and the start of the other.
            #expect(Set(try page(limit + 2).map(\.id)) == Set((pages[1].dropFirst(2) + pages[2].prefix(2)).map(\.id)))
        }
        #expect(lateCount > 0, "seed \(fixture.seed): no page had a result that an earlier one missed")
    }

    @Test func aQueryWithNearNeighboursStopsEarly() throws {
        let fixture = try Fixture(6_000, dimensions: 100, groupCount: 1, seed: 45)
        let vector = fixture.vectors.next()
        func depth() throws -> Int {
            var report: VectorSearch.Report?
            _ = try fixture.test.search(.vector(.floats(vector)), in: fixture.things, report: &report)
            return try #require(report).partitionsRead
        }
        let far = try depth()
        for _ in 0..<10 {
            try fixture.test.create(
                ["vector": .floats(zip(vector, fixture.vectors.next()).map { $0 + $1 / 10 })], in: fixture.things)
        }
        #expect(try depth() <= far / 3, "seed \(fixture.seed)")
    }

    @Test func manyEqualVectorsCostFewDocuments() throws {
        let fixture = try Fixture(2_000, dimensions: 100, seed: 46)
        let vector = MessagePackValue.floats(fixture.vectors.next())
        _ = try fixture.test.batch(
            documents: (1_000..<1_900).map { ["_id": .string("e\($0)"), "vector": vector] }, in: fixture.things)
        var report: VectorSearch.Report?
        for _ in 0..<2 {
            let hits = try fixture.test.search(.vector(vector), in: fixture.things, report: &report)
            #expect(hits.map(\.id) == (1_000..<1_010).map { "e\($0)" } && report?.documentsRead ?? .max <= 50)
        }
    }

    @Test func productsAreFoundForVectorsOfAnyLength() throws {
        let fixture = try Fixture(6_000, dimensions: 96, metric: .dot, seed: 38)
        for length: Float in [1e-9, 0.01, 100, 1e9] {
            #expect(try fixture.recall(20, metric: .dot, length: length) >= 0.95, "seed \(fixture.seed), length \(length)")
        }
    }

    @Test func oneVeryLongVectorLeavesTheProductsOfTheOthers() throws {
        let fixture = try Fixture(1_000, dimensions: 96, metric: .dot, seed: 47)
        try fixture.test.create(["vector": .floats(fixture.vectors.next().map { 1e5 * $0 })], in: fixture.things)
        // Enough for a training that sees it.
        try fixture.add(1_500)
        try fixture.settle()
        #expect(fixture.things.vectorIndexes[0].current?.vectorCount == 2_501)
        #expect(try fixture.recall(metric: .dot) >= 0.93, "seed \(fixture.seed)")
    }

    @Test func productsWithVectorsLongerThanAllBeforeAreFound() throws {
        let fixture = try Fixture(3_000, dimensions: 96, metric: .dot, seed: 39)
        let query = fixture.vectors.next()
        let long: MessagePackValue = ["_id": "long", "vector": .floats(query.map { 3 * $0 })]
        for state in ["newer", "folded"] {
            if state == "newer" { try fixture.test.create(long, in: fixture.things) } else { try fixture.settle() }
            let found = try fixture.test.search(.vector(.floats(query)), in: fixture.things) { $0.metric = .dot }
            #expect(found.first?.id == "long", "seed \(fixture.seed), \(state)")
        }
    }

    @Test func aVectorWithoutADirectionAmongOthersLeavesTheirResults() throws {
        let fixture = try Fixture(2_000, dimensions: 32, seed: 40)
        let vectors = [fixture.vectors.next(), [Float](repeating: 0, count: 32), fixture.vectors.next()]
        let search = try fixture.test.makeSearch(.vectors(vectors.map { .floats($0) }), in: fixture.things)
        while try search.step(budget: StepBudget()) != .done {}
        let hits = TestStore.hits(of: search)
        for (place, vector) in vectors.enumerated() {
            #expect(hits[place] == (try fixture.test.search(.vector(.floats(vector)), in: fixture.things)), "\(place)")
        }
    }

    @Test func vectorsThatAreNearlyZeroMakeNoPartitions() throws {
        var options = VectorIndexOptions()
        options.vectorCountMin = 100
        let test = try TestStore(vectors: options)
        let things = try test.collection()
        let index = try test.createVectorIndex(on: things, dimensions: 2)
        _ = try test.batch(documents: (0..<200).map { _ in ["vector": .floats([1e-38, 1e-38])] }, in: things)
        try test.keep(index, of: things)
        #expect(try test.search(.vector(.floats([1, 1])), in: things).count == 10)
    }

    @Test func filtersOfAnyWidthFindEnough() throws {
        let fixture = try Fixture(12_000, dimensions: 64, seed: 32)
        for (filter, least) in [
            (["n": ["$mod": [2, 1]]], 0.95), (["n": ["$mod": [10, 3]]], 0.95), (["n": ["$mod": [100, 7]]], 0.95),
            (["n": ["$mod": [3_000, 7]]], 1), (["n": 5], 1), (["n": -1], 1),
        ] as [(MessagePackValue, Double)] {
            let recall = try fixture.recall(20, filter: filter)
            #expect(recall >= least, "seed \(fixture.seed), \(filter)")
        }
    }

    @Test func anIndexOnTheFieldOfAFilterSavesLookUps() throws {
        let fixture = try Fixture(12_000, dimensions: 64, seed: 43)
        let (test, things) = (fixture.test, fixture.things)
        try test.build(test.createIndex(["n": 1], on: things))
        try test.engine.flush()
        for number in stride(from: 0, to: 700, by: 7) { try fixture.replace(number) }
        let query = WantedVectors.vector(.floats(fixture.vectors.next()))
        let search = try test.makeSearch(query, filter: ["n": ["$lt": 700]], in: things)
        while try search.step(budget: StepBudget(nanoseconds: 0)) != .done {}
        #expect(search.report.reason == .index && search.report.entriesRead == 700 && search.report.documentsRead < 60)
        #expect(TestStore.hits(of: search)[0] == (try test.search(query, filter: ["n": ["$lt": 700]], in: things)))
        for filter: MessagePackValue in [
            ["n": ["$lt": 6_000]], ["n": ["$lt": 700]], ["n": ["$lt": 30]], ["n": ["$lt": 700, "$mod": [20, 3]]],
            ["n": ["$lt": 700, "$mod": [200, 3]]], ["$or": [["n": ["$lt": 400]], ["n": ["$gt": 11_600]]]],
        ] {
            #expect(try fixture.recall(filter: filter) >= 0.94, "seed \(fixture.seed), \(filter)")
        }
    }

    @Test func recallStaysWhenHalfOfTheVectorsAreReplaced() throws {
        let fixture = try Fixture(10_000, dimensions: 64, seed: 33)
        let before = try fixture.recall()
        #expect(before >= 0.95, "seed \(fixture.seed)")
        for number in stride(from: 0, to: 10_000, by: 2) { try fixture.replace(number) }
        #expect(try fixture.recall() >= 0.95, "seed \(fixture.seed), not folded")
        try fixture.settle()
        #expect(try fixture.recall() >= 0.95, "seed \(fixture.seed), folded")
        for number in stride(from: 0, to: 10_000, by: 3) { #expect(try fixture.test.delete("k\(number)", in: fixture.things)) }
        #expect(try fixture.recall() >= 0.95, "seed \(fixture.seed), with deleted ones")
    }

    /// Gives new vectors to documents in random order, and deletes some, until it is stopped.
    private final class Writer: Sendable {
        let isDone = Atomic<Bool>(false)
        let changeCount = Atomic<Int>(0)
        /// It waits when it has made so many changes.
        let allowedCount = Atomic<Int>(0)

        var isWaiting: Bool { changeCount.load(ordering: .relaxed) >= allowedCount.load(ordering: .relaxed) }

        func run(_ store: DocumentStore, _ things: Collection, documentCount: Int, seed: UInt64) {
            var vectors = ClusteredVectors(dimensions: 64, seed: seed)
            let worker = store.makeWorker()
            while !isDone.load(ordering: .relaxed) {
                if isWaiting { continue }
                let isChanged = withBytes("k\(vectors.below(documentCount))") { key in
                    if vectors.below(20) == 0 {
                        return (try? worker.delete(things, key: key, options: WriteOptions())) != nil
                    }
                    return withBytes(["vector": .floats(vectors.next())] as MessagePackValue) { updates in
                        (try? worker.update(things, key: key, updates: updates, options: WriteOptions())) != nil
                    }
                }
                if isChanged { changeCount.add(1, ordering: .relaxed) }
            }
        }
    }

    @Test func recallStaysWhileAnotherThreadWrites() throws {
        let fixture = try Fixture(6_000, dimensions: 64, seed: 37)
        let (store, things, seed, writer) = (fixture.test.store, fixture.things, fixture.seed, Writer())
        let thread = NexaThread(name: "writer") { writer.run(store, things, documentCount: 6_000, seed: seed &+ 1) }
        defer {
            writer.isDone.store(true, ordering: .relaxed)
            thread.join()
        }
        /// How many of the ten nearest are found.
        func search() throws -> Int {
            let query = WantedVectors.vector(.floats(fixture.vectors.next()))
            // All read the same state, whatever is written between them.
            let search = try fixture.test.makeSearch(query, in: things)
            let plain = try fixture.test.makeSearch(query, in: things, at: search) { $0.cache = nil }
            let exact = try fixture.test.makeSearch(query, in: things, at: search) { $0.isExact = true }
            for each in [search, plain, exact] { while try each.step(budget: StepBudget()) != .done {} }
            let scores = Dictionary(uniqueKeysWithValues: TestStore.hits(of: exact)[0].map { ($0.id, $0.score) })
            let hits = TestStore.hits(of: search)[0]
            #expect(hits.count == 10 && scores.count == 10 && hits == TestStore.hits(of: plain)[0], "seed \(seed)")
            for hit in hits where scores[hit.id] != nil { #expect(scores[hit.id] == hit.score, "seed \(seed)") }
            return hits.count { scores[$0.id] != nil }
        }
        // The writer's vectors lie in other groups, so the centroids fit less with each, and nothing trains new ones here. Recall
        // counts up to a quarter of the documents: twice what makes a node train.
        var found = 0
        for _ in 0..<100 {
            while !writer.isWaiting {}
            writer.allowedCount.add(15, ordering: .relaxed)
            found += try search()
        }
        #expect(found >= 950, "seed \(seed)")
        writer.allowedCount.store(6_000, ordering: .relaxed)
        while !writer.isWaiting { _ = try search() }
    }

    @Test func everyStoredVectorFindsItself() throws {
        let fixture = try Fixture(5_000, dimensions: 48, seed: 34)
        for number in stride(from: 0, to: 5_000, by: 7) { try fixture.replace(number) }
        for number in 0..<5_000 {
            let found = try fixture.test.search(.vector(.floats(fixture.current[number])), in: fixture.things) {
                ($0.limit, $0.effort) = (1, .fast)
            }
            #expect(found.first?.id == "k\(number)", "seed \(fixture.seed)")
        }
    }

    @Test func aSearchReadsTheStateInWhichItBegan() throws {
        let fixture = try Fixture(4_000, dimensions: 64, seed: 35)
        let query = WantedVectors.vector(.floats(fixture.vectors.next()))
        let expected = try fixture.test.search(query, in: fixture.things)
        let search = try fixture.test.makeSearch(query, in: fixture.things)
        for hit in expected { #expect(try fixture.test.delete(hit.id, in: fixture.things)) }
        for number in 3_000..<3_900 where !expected.contains(where: { $0.id == "k\(number)" }) { try fixture.replace(number) }
        try fixture.settle()
        while try search.step(budget: StepBudget(nanoseconds: 0)) != .done {}
        #expect(TestStore.hits(of: search)[0] == expected, "seed \(fixture.seed)")
        let after = try fixture.test.search(query, in: fixture.things)
        #expect(after.count == 10 && !after.contains { hit in expected.contains { $0.id == hit.id } })
    }

    @Test func vectorsWithoutADirectionAreFoundLast() throws {
        let fixture = try Fixture(2_000, dimensions: 32, seed: 36)
        let zero = MessagePackValue.floats([Float](repeating: 0, count: 32))
        try fixture.test.create(["_id": "zero", "n": -5, "vector": zero], in: fixture.things)
        let query = WantedVectors.vector(.floats(fixture.vectors.next()))
        let few = try fixture.test.search(query, filter: ["n": ["$lt": 0]], in: fixture.things)
        #expect(few == [VectorHit(id: "zero", score: 0)])
        // A search for it can only be exact: the cosine is 0 for all.
        var report: VectorSearch.Report?
        let all = try fixture.test.search(.vector(zero), in: fixture.things, report: &report)
        #expect(all.map(\.score) == [Double](repeating: 0, count: 10))
        #expect(report?.reason == .oddVector)
    }
}
