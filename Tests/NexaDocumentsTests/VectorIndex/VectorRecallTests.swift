import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTestKit
import NexaVectorIndex
import NexaWire
import Testing

/// An index measures the recall of new vectors, and retrains if that is low.
struct VectorRecallTests {
    enum Arrival: CaseIterable { case updates, afterDeletes, beforeRestart, beforeFailover, inserts }

    private static let (dimensions, vectorCount): (Int, Int) = (32, 1_200)

    /// Vectors in four dimensions of their own, with a little noise in the others.
    private struct Topic {
        let first: Int
        var random: SeededGenerator

        mutating func next() -> MessagePackValue {
            .floats(
                (0..<dimensions).map { Float(random.below(2_001) - 1_000) / ((first..<first + 4).contains($0) ? 1_000 : 8_000) })
        }
    }

    private static func options(follows: Bool = false) -> EngineOptions {
        var options = EngineOptions.documents(memoryByteCount: 64 << 20)
        (options.segmentByteCount, options.follows) = (1 << 20, follows)
        return options
    }

    private func filled(_ topic: inout Topic, count: Int = vectorCount) throws -> TestStore {
        let test = try TestStore(options: Self.options(), vectors: .small(seed: 1))
        let things = try test.collection()
        _ = try test.batch(documents: (0..<count).map { ["_id": .string("k\($0)"), "v": topic.next()] }, in: things)
        try test.createVectorIndex("v", on: things, dimensions: Self.dimensions)
        return test
    }

    private func maintenance(_ test: TestStore) throws -> VectorIndexMaintenance {
        VectorIndexMaintenance(test.store, try test.collection(), try test.collection().vectorIndexes[0])
    }

    /// A follower of `leader` that has taken over.
    private func successor(of leader: TestStore) throws -> TestStore {
        let test = try TestStore(options: Self.options(follows: true), vectors: .small(seed: 1))
        try leader.engine.syncLog()
        try test.engine.catchUp(with: leader.engine)
        #expect(try test.collection().vectorIndexes[0].recall == leader.collection().vectorIndexes[0].recall)
        try test.engine.beginEpoch((leader.engine.epochHistory.last?.epoch ?? 1) + 1)
        return test
    }

    /// Runs the maintenance through an hour without writes, or until it wants a training that it may
    /// not have. Returns the recalls that it stored, and the documents that it scanned for them.
    @discardableResult
    private func settle(_ upkeep: VectorIndexMaintenance, _ now: inout UInt64, mayTrain: Bool = true) throws
        -> (recalls: [Double], scannedCount: Int, wantsTraining: Bool)
    {
        var (records, scannedCount, wantsTraining): ([RecallRecord?], Int, Bool) = ([upkeep.index.recall], 0, false)
        func ask(_: Int) -> Bool {
            wantsTraining = true
            return mayTrain
        }
        for _ in 0..<6 {
            now += 600_000_000_000
            while try !upkeep.step(now: now, mayTrain: ask) {
                if upkeep.index.recall != records.last! { records.append(upkeep.index.recall) }
                if case .measuring(let count) = upkeep.activity { scannedCount = max(scannedCount, count) }
            }
        }
        return (records.dropFirst().compactMap { $0?.value }, scannedCount, wantsTraining)
    }

    /// Of real searches, against exact ones.
    private func recall(_ topic: inout Topic, _ test: TestStore) throws -> Double {
        let (queries, things) = (WantedVectors.vectors((0..<40).map { _ in topic.next() }), try test.collection())
        let hits: [[[VectorHit]]] = try withBytes("v") { field in
            try [false, true].map { isExact in
                try test.searches(queries, in: things) { ($0.field, $0.isExact) = (field, isExact) }
            }
        }
        return Double(zip(hits[0], hits[1]).reduce(0) { $0 + $1.0.count(where: $1.1.contains) }) / 400
    }

    /// The cases share one training, which takes most of the time.
    @Test func onlyANewTopicLeadsToATraining() throws {
        var (topic, now): (Topic, UInt64) = (Topic(first: 0, random: SeededGenerator(seed: 1)), 0)
        var test: TestStore = try filled(&topic)
        let upkeep = try maintenance(test)
        let first = try settle(upkeep, &now)
        #expect(first.recalls.count == 1 && first.recalls[0] >= 0.96 && first.scannedCount == 0)
        for arrival in Arrival.allCases { try expectTraining(after: arrival, in: successor(of: test), &now) }

        _ = try test.batch(documents: (0..<100).map { _ in ["v": topic.next()] }, in: test.collection())
        let second = try settle(upkeep, &now)
        #expect(second.recalls.count == 1 && second.recalls[0] >= 0.92 && second.scannedCount > 0 && !second.wantsTraining)
        // Idle, also after a restart.
        let (record, lsn) = (upkeep.index.recall, test.engine.appliedLSN)
        #expect(try settle(upkeep, &now).scannedCount == 0 && test.engine.appliedLSN == lsn)
        test = try test.reopened()
        #expect(try settle(maintenance(test), &now).scannedCount == 0)
        #expect(try test.collection().vectorIndexes[0].recall == record)
    }

    private func expectTraining(after arrival: Arrival, in store: TestStore, _ now: inout UInt64) throws {
        var (test, topic) = (store, Topic(first: 8, random: SeededGenerator(seed: 2)))
        var upkeep = try maintenance(test)
        try settle(upkeep, &now)
        let things = try test.collection()
        for number in 0..<90 {
            if arrival == .afterDeletes { _ = try test.delete("k\(number)", in: things) }
            if arrival == .updates {
                _ = try test.update("k\(number)", ["v": topic.next()], in: things)
            } else {
                try test.create(["v": topic.next()], in: things)
            }
        }
        // Writes to other fields do not count as new vectors.
        let touches: [MessagePackValue] = (90..<400).map { ["op": "update", "key": .string("k\($0)"), "updates": ["n": 1]] }
        _ = try test.batch(operations: touches, in: things)
        let before: Double = try recall(&topic, test)
        if arrival == .beforeRestart || arrival == .beforeFailover {
            // The folds, but no measurement.
            while try !upkeep.step(now: now) {}
            test = try arrival == .beforeRestart ? test.reopened() : successor(of: test)
            upkeep = try maintenance(test)
        }
        let found = try settle(upkeep, &now, mayTrain: arrival == .inserts)
        #expect(found.wantsTraining && before < 0.8 && abs(found.recalls[0] - before) < 0.2, "\(arrival) \(before) \(found)")
        guard arrival == .inserts else { return }
        #expect(try found.recalls.count == 3 && found.recalls[2] >= 0.92 && recall(&topic, test) >= 0.92, "\(found)")
    }

    @Test func partitionsWithoutARecordAreMeasured() throws {
        var topic = Topic(first: 0, random: SeededGenerator(seed: 1))
        var (test, now): (TestStore, UInt64) = (try filled(&topic, count: 200), 0)
        let trainer = try maintenance(test)
        while trainer.index.next == nil { _ = try trainer.step() }
        test = try test.reopened()
        let found = try settle(maintenance(test), &now)
        #expect(found.recalls.count == 1 && found.recalls[0] >= 0.92, "\(found)")
    }

    @Test func futileTrainingsBecomeRare() {
        var (record, trainedAt): (RecallRecord, [Int]) = (RecallRecord(value: 0.97, lsn: 0), [])
        for batch in 1...200 {
            record.add(0.5, vectorCount: 100, through: LSN(batch))
            guard record.needsTraining(partitionVectorCount: 150) else { continue }
            trainedAt.append(batch)
            record = RecallRecord(value: 0.97, lsn: LSN(batch), after: record)
            record.verify(0.5)
            #expect(!record.needsTraining(partitionVectorCount: 150))
        }
        #expect(trainedAt == [2, 11, 48, 197])
        // One that helps ends the backoff.
        record.verify(0.95)
        record.add(0.5, vectorCount: 200, through: 201)
        #expect(record.needsTraining(partitionVectorCount: 150))
    }

    /// The seconds at which 64,000 vectors are measured.
    private func dueSeconds(_ changeCount: (_ second: Int) -> Int) -> [Int] {
        var schedule = RecallSchedule()
        return (0..<1_500).filter {
            schedule.takeDue(changeCount: changeCount($0), vectorCount: 64_000, now: UInt64($0) * 1_000_000_000)
        }
    }

    @Test func measurementsAreAmortized() {
        #expect(dueSeconds { $0 < 10 ? 0 : 63 } == [2])
        #expect(dueSeconds { $0 < 10 ? 0 : 64 } == [2, 130])
        #expect(dueSeconds { $0 < 10 ? 0 : 1_000 } == [2, 12])
        // Continuous writes defer each by 2 ms per vector.
        #expect(dueSeconds { $0 * 1_000 } == Array(stride(from: 128, to: 1_500, by: 129)))
    }
}
