import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaTestKit
import NexaVectorIndex
import NexaWire
import Testing

/// Random writes while vector indexes are trained, built, folded and trained again: their
/// partitions have what the documents make, after a restart in the middle of each phase and on a
/// follower, too.
struct VectorIndexModelTests {
    private static let dimensions = 12

    @Test(arguments: VectorMetric.allCases) func partitionsAgreeWithDocumentsAfterRandomWrites(_ metric: VectorMetric) throws {
        let seed = SeededGenerator.seed(default: .random(in: 0..<1 << 32))
        print("clustersAgreeWithDocumentsAfterRandomWrites: NEXA_TEST_SEED=\(seed)")
        var random = SeededGenerator(seed: seed)
        var options = EngineOptions.documents(memoryByteCount: 64 << 20)
        options.segmentByteCount = 1 << 20
        var test = try TestStore(options: options, vectors: .small(seed: seed), firstID: TestStore.idBeforeCarry(seed))
        var things = try test.collection()
        // Invalid vectors from before the indexes, which the random writes update and delete.
        for number in 0..<40 {
            try test.create(["_id": .string(String(1_000 + 20 * number)), "v": [1, 2, 3], "a": ["v": [1, 2]]], in: things)
        }
        try test.createVectorIndex("v", on: things, dimensions: Self.dimensions, metric: metric)
        try test.createVectorIndex("a.v", on: things, dimensions: Self.dimensions, metric: metric, precision: .binary)
        var upkeeps = things.vectorIndexes.map { VectorIndexMaintenance(test.store, things, $0) }
        var seen = Set<String>()
        let stepCount = TestScale.count(6_000, small: 2_500)
        for step in 0..<stepCount {
            try write(test, things, &random, keyCount: min(900, 50 + step))
            for upkeep in upkeeps where random.below(3) == 0 {
                _ = try upkeep.step()
                seen.insert("\(upkeep.activity)".prefix { $0 != "(" }.description)
            }
            if random.below(150) == 0 {
                test = try test.reopened()
                things = try test.collection()
                upkeeps = things.vectorIndexes.map { VectorIndexMaintenance(test.store, things, $0) }
            }
            if step % 250 == 249 {
                try test.checkVectorIndexes(of: things, "seed \(seed), step \(step)")
                if random.below(2) == 0 { try test.engine.flush() }
            }
        }
        #expect(seen.isSuperset(of: ["training", "building", "folding"]), "seed \(seed)")
        for index in things.vectorIndexes { try test.keep(index, of: things) }
        #expect(try test.checkVectorIndexes(of: things, "seed \(seed), at the end") == 2)

        _ = try test.store.catalog.dropIndex("v_vector", database: "default", collection: "things")
        _ = try test.store.catalog.dropIndex("a.v_vector", database: "default", collection: "things")
        #expect(try test.content().map(\.name) == ["catalog", "things"])
    }

    private func write(
        _ test: TestStore, _ things: Collection, _ random: inout SeededGenerator, keyCount: Int
    ) throws {
        let key = String(1_000 + random.below(keyCount))
        do {
            switch random.below(20) {
            case 0..<3: _ = try test.delete(key, in: things)
            case 3..<9: try test.create(document(key, &random), in: things)
            case 9..<11: _ = try test.update(key, ["other": .int(Int64(random.below(100)))], in: things)
            case 11..<13:
                let documents = (0..<8).map { _ in document(nil, &random) }
                _ = try test.batch(documents: documents, in: things)
            case 13: _ = try test.deleteAll(["other": .int(Int64(random.below(100)))], in: things, hint: nil)
            default:
                _ = try test.update(key, document(nil, &random), in: things) { $0.upserts = true }
            }
        } catch let error as DocumentError where error.code == .duplicate {}
    }

    private func document(_ key: String?, _ random: inout SeededGenerator) -> MessagePackValue {
        var entries: [MessagePackValue.Entry] = key.map { [.init("_id", .string($0))] } ?? []
        if random.below(10) > 0 { entries.append(.init("v", vector(&random))) }
        if random.below(10) > 2 { entries.append(.init("a", ["v": vector(&random)])) }
        return .map(entries)
    }

    /// Near one of eight places mostly. Some values are no vectors, some have no direction, some
    /// are equal.
    private func vector(_ random: inout SeededGenerator) -> MessagePackValue {
        switch random.below(40) {
        case 0: return "none"
        case 1: return .array([])
        case 2: return .array(Array(repeating: 0, count: Self.dimensions))
        case 3: return .array(Array(repeating: 1, count: Self.dimensions))
        case 4: return .array(Array(repeating: 3e38, count: Self.dimensions))
        default:
            let place = random.below(8)
            return .array(
                (0..<Self.dimensions).map { number in
                    .float32(Float((place >> (number % 3)) & 1) * 4 - 2 + Float(random.below(1_000)) / 700)
                })
        }
    }

    @Test func aFollowerHasTheSamePartitions() throws {
        let seed = SeededGenerator.seed(default: .random(in: 0..<1 << 32))
        print("aFollowerHasTheSameClusters: NEXA_TEST_SEED=\(seed)")
        var random = SeededGenerator(seed: seed)
        var options = EngineOptions.documents(memoryByteCount: 64 << 20)
        options.segmentByteCount = 1 << 20
        let leader = try TestStore(options: options, vectors: .small(seed: seed))
        options.follows = true
        let follower = try TestStore(options: options, vectors: .small(seed: seed))
        let things = try leader.collection()
        let index = try leader.createVectorIndex("v", on: things, dimensions: Self.dimensions)
        let upkeep = VectorIndexMaintenance(leader.store, things, index)
        func sync() throws {
            // The last records of the upkeep need not be on disk for an answer, but a follower gets
            // them only then.
            try leader.engine.syncLog()
            try follower.engine.catchUp(with: leader.engine)
        }
        for step in 0..<1_500 {
            try write(leader, things, &random, keyCount: 600)
            _ = try upkeep.step()
            if step % 50 == 49 { try sync() }
        }
        while try !upkeep.step() {}
        try sync()
        let copy = try follower.collection()
        #expect(index.current != nil && copy.vectorIndexes.first?.current?.id == index.current?.id)
        #expect(try follower.checkVectorIndexes(of: copy, "seed \(seed)") == 1)
        #expect(try follower.content() == leader.content())

        // The follower becomes the leader, and goes on.
        try follower.engine.beginEpoch(2)
        for _ in 0..<300 { try write(follower, copy, &random, keyCount: 600) }
        try follower.keep(copy.vectorIndexes[0], of: copy)
        #expect(try follower.checkVectorIndexes(of: copy, "seed \(seed), as the leader") == 1)
    }

    @Test func aReplacedCollectionBeginsWithoutPartitions() throws {
        let test = try TestStore(vectors: .small(seed: 1))
        var random = SeededGenerator(seed: 1)
        let things = try test.collection()
        let index = try test.createVectorIndex("v", on: things, dimensions: Self.dimensions)
        _ = try test.batch(documents: (0..<300).map { _ in document(nil, &random) }, in: things)
        try test.keep(index, of: things)
        #expect(index.current != nil)
        let few = (0..<10).map { _ in document(nil, &random) }
        let replaced = try withBytes(.array(few)) { documents in
            try BatchWriter(test.worker).replaceCollection(
                database: "default", name: "things", documents: documents, options: WriteOptions()
            ).collection
        }
        #expect(replaced.vectorIndexes.map(\.definition.name) == ["v_vector"])
        #expect(replaced.vectorIndexes[0].current == nil)
        #expect(try test.content().map(\.name) == ["catalog", "things"])
        _ = try test.batch(documents: (0..<300).map { _ in document(nil, &random) }, in: replaced)
        try test.keep(replaced.vectorIndexes[0], of: replaced)
        #expect(try test.checkVectorIndexes(of: replaced) == 1)
        let reopened = try test.reopened()
        #expect(try reopened.checkVectorIndexes(of: reopened.collection()) == 1)

        _ = try reopened.store.catalog.dropCollection(database: "default", name: "things")
        #expect(try reopened.content().map(\.name) == ["catalog"])
    }

    @Test func manyEqualVectorsFillSeveralBlocks() throws {
        let test = try TestStore(vectors: .small(seed: 2))
        let things = try test.collection()
        let index = try test.createVectorIndex("v", on: things, dimensions: 4)
        // Long keys, so that blocks are full with few documents.
        func key(_ number: Int) -> String { String(10_000 + number) + String(repeating: "k", count: 1_000) }
        func documents(_ numbers: some Sequence<Int>) -> [MessagePackValue] {
            numbers.map { ["_id": .string(key($0)), "v": [1, 2, 3, 4]] }
        }
        _ = try test.batch(documents: documents(stride(from: 0, to: 4_000, by: 2)), in: things)
        try test.keep(index, of: things)
        #expect(try test.checkVectorIndexes(of: things) == 1)
        _ = try test.batch(documents: documents(stride(from: 1, to: 4_000, by: 2)), in: things)
        for number in stride(from: 0, to: 4_000, by: 3) { _ = try test.delete(key(number), in: things) }
        try test.keep(index, of: things)
        let result = try #require(try VectorIndexCheck.run(test.engine, things, index))
        #expect(result.problem == nil && result.vectorCount == 2_666)
    }

    @Test func namesAreSharedWithOtherIndexes() throws {
        let test = try TestStore()
        let things = try test.collection()
        let index = try test.createVectorIndex("v", on: things, dimensions: 4, name: "one")
        #expect(try test.createVectorIndex("v", on: things, dimensions: 4, name: "one") === index)
        #expect(errorOf { try test.createVectorIndex("v", on: things, dimensions: 5, name: "one") }?.code == .conflict)
        #expect(errorOf { try test.createVectorIndex("v", on: things, dimensions: 4, name: "two") }?.code == .conflict)
        #expect(errorOf { try test.createIndex("a", on: things, name: "one") }?.code == .conflict)
        try test.createIndex("a", on: things, name: "two")
        #expect(errorOf { try test.createVectorIndex("w", on: things, dimensions: 4, name: "two") }?.code == .conflict)
        #expect(errorOf { try test.createVectorIndex("w", on: things, dimensions: 0) }?.code == .badRequest)
        _ = try test.store.catalog.dropIndex("one", database: "default", collection: "things")
        #expect(things.vectorIndexes.isEmpty && things.secondaryIndexes.count == 1)
    }
}
