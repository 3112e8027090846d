import Glibc
import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaTestKit
import NexaVectorIndex
import NexaWire
import Synchronization
import Testing

/// Writers on several threads against the upkeep of a vector index on another one.
struct VectorIndexRaceTests {
    private static let roundCount = 8

    @Test func partitionsAgreeWithDocumentsAfterWritesFromSeveralThreads() throws {
        let seed = SeededGenerator.seed(default: .random(in: 0..<1 << 32))
        print("clustersAgreeWithDocumentsAfterWritesFromSeveralThreads: NEXA_TEST_SEED=\(seed)")
        let test = try TestStore(vectors: .small(seed: seed))
        let things = try test.collection()
        let index = try test.createVectorIndex("v", on: things, dimensions: 8)
        for round in 0..<Self.roundCount {
            Self.run(test.store, things, index, seed: seed &+ UInt64(round) << 32)
            try test.keep(index, of: things)
            #expect(try test.checkVectorIndexes(of: things, "seed \(seed), round \(round)") == 1)
        }
    }

    @Test func noKeyIsWrittenBehindADrop() throws {
        for round in 0..<Self.roundCount {
            let test = try TestStore(vectors: .small(seed: UInt64(round)))
            let things = try test.collection()
            let index = try test.createVectorIndex("v", on: things, dimensions: 8)
            Self.run(test.store, things, index, seed: UInt64(round)) { store, isRunning in
                // At a different moment each time: in the build or the folding.
                while isRunning(), index.next == nil, index.current == nil { usleep(100) }
                usleep(UInt32(round) * 1_000)
                _ = try? store.catalog.dropIndex("v_vector", database: "default", collection: "things")
            }
            #expect(things.vectorIndexes.isEmpty)
            #expect(try test.content().map(\.name) == ["catalog", "things"], "round \(round)")
        }
    }

    /// Three writers, the upkeep until they have ended, and `body`, which can ask whether they still run.
    private static func run(
        _ store: DocumentStore, _ things: Collection, _ index: VectorIndex, seed: UInt64,
        _ body: @escaping @Sendable (DocumentStore, () -> Bool) -> Void = { _, _ in }
    ) {
        let running = RunningCount(3)
        var threads = (0..<3).map { writer in
            NexaThread(name: "writer") {
                write(store, things, SeededGenerator(seed: seed &+ UInt64(writer)))
                running.count.subtract(1, ordering: .releasing)
            }
        }
        threads.append(
            NexaThread(name: "upkeep") {
                let upkeep = VectorIndexMaintenance(store, things, index)
                while running.isAnybody {
                    let error = errorOf { if try upkeep.step() { usleep(100) } }
                    #expect(error == nil, "\(error?.message ?? "")")
                }
            })
        threads.append(NexaThread(name: "body") { body(store) { running.isAnybody } })
        for thread in threads { thread.join() }
    }

    private final class RunningCount: Sendable {
        let count: Atomic<Int>

        init(_ count: Int) { self.count = Atomic(count) }

        var isAnybody: Bool { count.load(ordering: .acquiring) > 0 }
    }

    private static func write(_ store: DocumentStore, _ things: Collection, _ random: SeededGenerator) {
        var random = random
        let worker = store.makeWorker()
        var options = WriteOptions()
        options.upserts = true
        for _ in 0..<1_500 {
            let key = String(1_000 + random.below(700))
            let vector = MessagePackValue.array((0..<8).map { _ in .float32(Float(random.below(2_000)) / 1_000 - 1) })
            let error = errorOf {
                try withBytes(key) { key in
                    if random.below(5) == 0 {
                        _ = try worker.delete(things, key: key, options: options)
                    } else {
                        try withBytes(["v": vector]) { _ = try worker.update(things, key: key, updates: $0, options: options) }
                    }
                }
            }
            #expect(error == nil, "\(error?.message ?? "")")
        }
    }
}
