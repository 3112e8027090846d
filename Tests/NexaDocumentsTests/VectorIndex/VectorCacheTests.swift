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

/// A search has the same results with `VectorCache` as without it, whatever was written, and the cache stays within its memory.
struct VectorCacheTests {
    /// Documents `k0`, `k1` ... with a vector index, an index on the number `a` below 1,000, and none on `b` below 100.
    private final class Fixture {
        static let count = 6_000

        let test: TestStore
        let things: Collection
        let seed: UInt64
        let metric: VectorMetric
        var vectors: ClusteredVectors
        private let index: VectorIndex
        private var now: UInt64 = 0

        init(
            metric: VectorMetric = .cosine, precision: VectorPrecision = .int4, cacheByteCount: Int? = nil,
            seed defaultSeed: UInt64
        ) throws {
            seed = SeededGenerator.seed(default: defaultSeed)
            self.metric = metric
            vectors = ClusteredVectors(dimensions: 24, seed: seed)
            var options = VectorIndexOptions.small(seed: seed)
            options.partitionVectorCount = 64
            var engine = EngineOptions.documents(memoryByteCount: 64 << 20)
            engine.segmentByteCount = 1 << 20
            engine.cacheByteCount = cacheByteCount
            test = try TestStore(options: engine, vectors: options)
            things = try test.collection()
            index = try test.createVectorIndex(on: things, dimensions: 24, metric: metric, precision: precision)
            _ = try test.batch(documents: (0..<Self.count).map { document($0) }, in: things)
            try test.build(test.createIndex(["a": 1], on: things))
            try fold()
        }

        var cache: VectorCache { test.vectorCache }

        /// Some have no vector, some one without a direction, and some the same as others.
        func document(_ number: Int) -> MessagePackValue {
            let vector: MessagePackValue =
                switch vectors.below(100) {
                case 0: .null
                case 1: .floats([Float](repeating: 0, count: 24))
                case 2: .floats([Float](repeating: 1, count: 24))
                default: .floats(vectors.next())
                }
            return [
                "_id": .string("k\(number)"), "a": .int(Int64(vectors.below(1_000))), "b": .int(Int64(vectors.below(100))),
                "vector": vector,
            ]
        }

        func write(_ count: Int) throws {
            for _ in 0..<count {
                let number = vectors.below(Self.count)
                let (key, new) = ("k\(number)", document(number))
                let field = ["a", "b", "vector", nil][vectors.below(4)]
                guard let field else {
                    if try !test.delete(key, in: things) { try test.create(new, in: things) }
                    continue
                }
                _ = try test.update(key, .map([.init(field, new[field] ?? .null)]), in: things)
            }
        }

        func fold() throws { try test.keep(index, of: things) }

        /// Does the cache's background work, so many seconds later.
        func tend(after seconds: UInt64 = 0) throws {
            now += seconds * 1_000_000_000
            cache.sweep(now: now)
            while try !cache.step() {}
        }

        /// Expects the same of a search with the cache and one without it, at one position.
        @discardableResult
        func compare(
            _ wanted: WantedVectors? = nil, _ filter: MessagePackValue, at other: VectorSearch? = nil,
            budget: StepBudget = StepBudget(), _ adjust: (inout VectorSearchSpec) -> Void = { _ in }
        ) throws -> VectorSearch.Report {
            let wanted = wanted ?? .vector(.floats(vectors.next()))
            let cached = try test.makeSearch(wanted, filter: filter, in: things, at: other) {
                $0.metric = metric
                adjust(&$0)
            }
            let plain = try test.makeSearch(wanted, filter: filter, in: things, at: cached) {
                ($0.metric, $0.cache) = (metric, nil)
                adjust(&$0)
            }
            for search in [cached, plain] { while try search.step(budget: budget) != .done {} }
            #expect(TestStore.hits(of: cached) == TestStore.hits(of: plain), "seed \(seed), \(filter)")
            #expect(Self.documents(of: cached) == Self.documents(of: plain), "seed \(seed), \(filter)")
            #expect(!plain.report.isFilterCached)
            return cached.report
        }

        /// The revision, flags and bytes of each result.
        private static func documents(of search: VectorSearch) -> [[UInt8]] {
            (0..<search.targetCount).flatMap { target in
                (0..<search.resultCount(of: target)).map { index -> [UInt8] in
                    let document: DocumentView = search.document(at: index, of: target)
                    return withUnsafeBytes(of: document.revision, Array.init) + [document.flags.rawValue] + Array(document.bytes)
                }
            }
        }

        /// Searches until the index of the filter is summarised.
        func warm(_ filter: MessagePackValue, sourceLocation: SourceLocation = #_sourceLocation) throws {
            for _ in 0..<500 {
                if try compare(nil, filter).isFilterCached { return }
                try tend()
            }
            Issue.record("seed \(seed): \(filter) is not cached", sourceLocation: sourceLocation)
        }
    }

    /// Wide and narrow; with entries that are the matches, that only lead to them, and without entries.
    private static let filters: [MessagePackValue] = [
        ["a": ["$lt": 150]], ["a": ["$lt": 40]], ["a": ["$lt": 10]], ["b": ["$lt": 12]], ["b": 7, "a": ["$mod": [3, 0]]],
        ["a": ["$lt": 200], "b": ["$lt": 50]], ["$or": [["a": ["$lt": 50]], ["a": ["$gt": 950]]]],
    ]

    @Test(arguments: [(VectorMetric.cosine, VectorPrecision.int4), (.l2, .int8), (.dot, .binary), (.cosine, .float32)])
    func resultsAreTheSameWithoutTheCache(_ metric: VectorMetric, _ precision: VectorPrecision) throws {
        let fixture = try Fixture(metric: metric, precision: precision, seed: 51)
        try fixture.warm(Self.filters[0])
        var cachedCount = 0
        for round in 0..<40 {
            try fixture.write([0, 1, 5, 30, 100][round % 5])
            if round % 8 == 7 { try fixture.fold() }
            if round == 20 { try fixture.test.engine.flush() }
            for filter in Self.filters + [.null] {
                let wanted: WantedVectors? =
                    switch fixture.vectors.below(8) {
                    case 0: .vectors((0..<3).map { _ in .floats(fixture.vectors.next()) })
                    case 1: .vector(.floats([Float](repeating: 1, count: 24)))
                    default: nil
                    }
                let (limit, skip) = ([1, 10, 10, 40][fixture.vectors.below(4)], fixture.vectors.below(4) == 0 ? 7 : 0)
                let effort = [SearchEffort.fast, .balanced, .thorough, .percentage(20)][fixture.vectors.below(4)]
                let scoreMin = metric == .cosine && fixture.vectors.below(5) == 0 ? 0.6 : nil
                let report = try fixture.compare(wanted, filter, budget: StepBudget(nanoseconds: round % 2 == 0 ? 0 : .max)) {
                    ($0.limit, $0.skip, $0.effort, $0.scoreMin) = (limit, skip, effort, scoreMin)
                }
                if report.isFilterCached { cachedCount += 1 }
            }
            try fixture.tend()
        }
        #expect(cachedCount > 40 * Self.filters.count / 4, "seed \(fixture.seed)")
        #expect(fixture.cache.partitionMemory.byteCount > Fixture.count * 8)
    }

    @Test func aSummarySavesTheReadsOfNewFiltersAndFollowsEachWrite() throws {
        let fixture = try Fixture(seed: 52)
        let (test, things) = (fixture.test, fixture.things)
        #expect(try !fixture.compare(nil, Self.filters[0]).isFilterCached)
        try fixture.warm(Self.filters[0])
        for (number, lower) in [0, 300, 850].enumerated() {
            let filter: MessagePackValue = ["a": ["$gte": .int(Int64(lower)), "$lt": .int(Int64(lower + 60))]]
            let (key, vector) = ("new\(number)", MessagePackValue.floats(fixture.vectors.next()))
            func nearest() throws -> String? {
                var report: VectorSearch.Report?
                let hits = try test.search(.vector(vector), filter: filter, in: things, report: &report)
                #expect(report?.isFilterCached == true && report?.entriesRead == 0, "seed \(fixture.seed), \(filter)")
                #expect(report?.documentsRead ?? .max < 60, "seed \(fixture.seed), \(filter)")
                return hits.first?.id
            }
            try test.create(["_id": .string(key), "a": 999, "vector": vector], in: things)
            #expect(try nearest() != key)
            _ = try test.update(key, ["a": .int(Int64(lower))], in: things)
            #expect(try nearest() == key)
            #expect(try fixture.compare(.like(key), filter).isFilterCached)
            _ = try test.update(key, ["vector": .null], in: things)
            #expect(try nearest() != key)
            _ = try test.update(key, ["vector": vector], in: things)
            #expect(try nearest() == key)
            #expect(try test.delete(key, in: things))
            #expect(try nearest() != key)
        }
    }

    @Test func aSummaryHasTheWritesMadeDuringItsBuild() throws {
        let fixture = try Fixture(seed: 59)
        for _ in 0..<3 { try fixture.compare(nil, Self.filters[0]) }
        #expect(try !fixture.cache.step(), "the build has its snapshot")
        let vector = MessagePackValue.floats(fixture.vectors.next())
        try fixture.test.create(["_id": "late", "a": 70, "vector": vector], in: fixture.things)
        try fixture.tend()
        var report: VectorSearch.Report?
        #expect(
            try fixture.test.search(.vector(vector), filter: Self.filters[0], in: fixture.things, report: &report)[0].id == "late"
        )
        #expect(report?.isFilterCached == true)
    }

    @Test func aFilterThatDeletesHaveMadeNarrowIsExactWithASummaryToo() throws {
        let fixture = try Fixture(seed: 60)
        let filter: MessagePackValue = ["a": ["$lt": 50]]
        try fixture.warm(filter)
        let matches = try fixture.test.search(.vector(.floats(fixture.vectors.next())), filter: filter, in: fixture.things) {
            ($0.limit, $0.isExact) = (1_000, true)
        }
        for hit in matches.dropFirst(40) { #expect(try fixture.test.delete(hit.id, in: fixture.things)) }
        #expect(try fixture.compare(nil, filter).reason == .narrowFilter)
    }

    @Test func aSearchAtAnOlderPositionSeesNoLaterWrite() throws {
        let fixture = try Fixture(seed: 53)
        try fixture.warm(Self.filters[0])
        for filter in Self.filters.prefix(3) + [.null] {
            let vector = MessagePackValue.floats(fixture.vectors.next())
            let old = try fixture.test.makeSearch(.vector(vector), in: fixture.things)
            let expected = try fixture.test.search(.vector(vector), filter: filter, in: fixture.things)
            for hit in expected { #expect(try fixture.test.delete(hit.id, in: fixture.things)) }
            // Enough rows for the nearest partition to be compacted.
            for copies in [0, 3, 100] {
                for _ in 0..<copies { try fixture.test.create(["a": 1, "vector": vector], in: fixture.things) }
                try fixture.compare(.vector(vector), filter)
                let search = try fixture.test.makeSearch(.vector(vector), filter: filter, in: fixture.things, at: old)
                while try search.step(budget: StepBudget()) != .done {}
                #expect(TestStore.hits(of: search)[0] == expected, "seed \(fixture.seed), \(filter), \(copies)")
            }
        }
    }

    @Test func aWriteEvictsItsDocumentAndAnOlderSearchDoesNotRestoreIt() throws {
        let fixture = try Fixture(seed: 63)
        let (test, things, rows) = (fixture.test, fixture.things, fixture.cache.rowMemory)
        let wanted = WantedVectors.vector(.floats(fixture.vectors.next()))
        let old = try test.makeSearch(wanted, in: things)
        let hits = try test.search(wanted, in: things)
        let filledByteCount: Int = rows.byteCount
        for hit in hits { _ = try test.update(hit.id, ["b": -1], in: things) }
        #expect(rows.byteCount < filledByteCount - hits.count * 4 * 24, "seed \(fixture.seed)")
        // Neither position may see the copies of the other, whichever fills the cache.
        for position in [old, nil, old, nil] { try fixture.compare(wanted, .null, at: position) }
        #expect(rows.byteCount >= filledByteCount, "seed \(fixture.seed)")
        #expect(try test.search(wanted, filter: ["b": -1], in: things) == hits)
    }

    @Test func aLargeDocumentIsNotCached() throws {
        let fixture = try Fixture(seed: 64)
        let vector = MessagePackValue.floats(fixture.vectors.next())
        try fixture.compare(.vector(vector), .null)
        let before: Int = fixture.cache.rowMemory.byteCount
        let text = MessagePackValue.string(String(repeating: "x", count: 8 << 10))
        try fixture.test.create(["_id": "large", "text": text, "vector": vector], in: fixture.things)
        #expect(try fixture.test.search(.vector(vector), in: fixture.things)[0].id == "large")
        #expect(fixture.cache.rowMemory.byteCount < before + 4 << 10, "seed \(fixture.seed)")
    }

    @Test func documentsStayWithinTheirShareAndUnusedOnesAreEvicted() throws {
        let fixture = try Fixture(cacheByteCount: 4 << 20, seed: 65)
        let rows: CacheShare = fixture.cache.rowMemory
        // All documents need more than the share.
        for _ in 0..<150 {
            try fixture.compare(nil, .null) { $0.limit = 100 }
            #expect(rows.byteCount <= rows.capacity)
        }
        #expect(rows.byteCount > rows.capacity * 9 / 10, "seed \(fixture.seed)")
        try fixture.tend()
        for _ in 0..<2 {
            try fixture.compare(nil, .null)
            try fixture.tend(after: 300)
        }
        #expect((1..<rows.capacity / 2).contains(rows.byteCount), "seed \(fixture.seed)")
        try fixture.tend(after: 300)
        #expect(rows.byteCount == 0)
    }

    @Test func documentsAreCachedOnceTheirShareHasRoom() throws {
        let fixture = try Fixture(seed: 66)
        let rows: CacheShare = fixture.cache.rowMemory
        #expect(rows.reserve(rows.capacity))
        try fixture.compare(nil, .null)
        rows.release(rows.capacity)
        try fixture.tend()
        let emptyByteCount: Int = rows.byteCount
        try fixture.compare(nil, .null)
        #expect(rows.byteCount > emptyByteCount)
    }

    @Test func writesAndFoldsLeavePartitionsCached() throws {
        let fixture = try Fixture(seed: 61)
        try fixture.compare(nil, .null) { $0.effort = .percentage(100) }
        let before = fixture.cache.partitionMemory.byteCount
        try fixture.write(3_000)
        try fixture.fold()
        #expect((before..<2 * before).contains(fixture.cache.partitionMemory.byteCount), "seed \(fixture.seed)")
        for _ in 0..<20 { try fixture.compare(nil, .null) }
    }

    @Test func anIndexInHugePagesFollowsWritesAndGivesThemBack() throws {
        var (options, engine) = (VectorIndexOptions.small(seed: 62), EngineOptions.documents(memoryByteCount: 256 << 20))
        (options.partitionVectorCount, engine.cacheByteCount) = (20, 128 << 20)
        let test = try TestStore(options: engine, vectors: options)
        let things = try test.collection()
        let index = try test.createVectorIndex(on: things, dimensions: 2_048, precision: .float32)
        var random = SeededGenerator(seed: 62)
        let pool = (0..<4_096).map { _ in Float(random.below(2_001) - 1_000) }.withUnsafeBytes { Array($0) }
        func vector(_ number: Int) -> MessagePackValue { .binary(Array(pool[4 * number..<4 * (number + 2_048)])) }
        _ = try test.batch(documents: (0..<900).map { ["_id": .string("k\($0)"), "vector": vector($0)] }, in: things)
        try test.keep(index, of: things)
        for number in 900..<960 {
            try test.create(["_id": .string("k\(number)"), "vector": vector(number)], in: things)
            let hits = try test.search(.vector(vector(number)), in: things) { $0.effort = .percentage(100) }
            #expect(hits.first?.id == "k\(number)")
        }
        #expect(test.vectorCache.partitionMemory.byteCount > 8 << 20)
        for seconds: UInt64 in [0, 300, 600] { test.vectorCache.sweep(now: seconds * 1_000_000_000) }
        #expect(test.vectorCache.partitionMemory.byteCount == 0)
    }

    @Test func aStaleSummaryIsRebuilt() throws {
        let fixture = try Fixture(seed: 54)
        try fixture.warm(Self.filters[0])
        for _ in 0..<8 {
            let operations = (0..<250).map { _ -> MessagePackValue in
                let updates: MessagePackValue = ["a": .int(Int64(fixture.vectors.below(1_000)))]
                return ["op": "update", "key": .string("k\(fixture.vectors.below(Fixture.count))"), "updates": updates]
            }
            _ = try fixture.test.batch(operations: operations, in: fixture.things)
        }
        #expect(try !fixture.compare(nil, Self.filters[0]).isFilterCached)
        try fixture.warm(Self.filters[0])
    }

    @Test func memoryIsBoundedAndGivenBack() throws {
        let fixture = try Fixture(cacheByteCount: 3 << 19, seed: 56)
        let (partitions, filters) = (fixture.cache.partitionMemory, fixture.cache.filterMemory)
        // All partitions need more than their share.
        for round in 0..<200 {
            try fixture.write(5)
            try fixture.compare(nil, round % 5 == 4 ? .null : ["a": ["$lt": .int(Int64(100 + round))]])
            try fixture.tend()
            #expect(partitions.byteCount <= 1 << 19 && filters.byteCount <= 3 << 15)
        }
        #expect(partitions.byteCount > 3 << 17 && filters.byteCount > 0, "seed \(fixture.seed)")
        for _ in 0..<2 { try fixture.tend(after: 300) }
        #expect(partitions.byteCount == 0 && filters.byteCount == 0, "what is not used is dropped")
        try fixture.warm(Self.filters[1])
        _ = try fixture.test.store.catalog.dropCollection(database: "default", name: "things")
        try fixture.tend(after: 1)
        #expect(partitions.byteCount == 0 && filters.byteCount == 0, "so is what belongs to a dropped collection")
    }

    /// Changes documents in random order until it is stopped.
    private final class Writer: Sendable {
        let isDone = Atomic<Bool>(false)
        /// It writes no more than this, so that the searches keep up.
        let allowedCount = Atomic<Int>(0)

        func run(_ store: DocumentStore, _ things: Collection, seed: UInt64) {
            var vectors = ClusteredVectors(dimensions: 24, seed: seed)
            let worker = store.makeWorker()
            var count = 0
            while !isDone.load(ordering: .relaxed) {
                guard count < allowedCount.load(ordering: .relaxed) else { continue }
                count += 1
                let updates: MessagePackValue = ["vector": .floats(vectors.next()), "a": .int(Int64(vectors.below(300)))]
                withBytes("k\(vectors.below(Fixture.count))") { key in
                    withBytes(updates) { _ = try? worker.update(things, key: key, updates: $0, options: WriteOptions()) }
                }
            }
        }
    }

    @Test func resultsAreTheSameWhileOtherThreadsWrite() throws {
        let fixture = try Fixture(seed: 57)
        try fixture.warm(Self.filters[0])
        let (store, things, seed, writer) = (fixture.test.store, fixture.things, fixture.seed, Writer())
        let threads = (1...2).map { number in
            NexaThread(name: "writer") { writer.run(store, things, seed: seed &+ UInt64(number)) }
        }
        defer {
            writer.isDone.store(true, ordering: .relaxed)
            for thread in threads { thread.join() }
        }
        var cachedCount = 0
        // How often the cache is current depends on when the writers are scheduled.
        for round in 0..<3_000 where round < 300 || cachedCount <= 50 {
            writer.allowedCount.add(2, ordering: .relaxed)
            if try fixture.compare(nil, round % 4 == 3 ? .null : Self.filters[round % 4]).isFilterCached { cachedCount += 1 }
            try fixture.tend()
        }
        #expect(cachedCount > 50, "seed \(seed)")
    }
}
