import Glibc
import NexaAggregation
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaTable
import NexaTestKit
import NexaWire
import Synchronization
import Testing

/// Requests for 100 documents in 100 blocks of a cold store wait for the disk a few times.
struct BatchedReadTests {
    private static let count = 1_600
    /// The documents that the tests ask for.
    private static let wanted = Array(stride(from: 0, to: count, by: 16))

    private static func key(_ number: Int) -> MessagePackValue { .string("k\(10_000 + number)") }

    private static let image: CrashFileSystem = try! {
        let test = try TestStore()
        let things = try test.collection()
        try test.makeIndex(["keys": ["group": 1]], of: things)
        try test.makeIndex(["keys": ["n": -1]], of: things)
        let padding = MessagePackValue.string(String(repeating: "p", count: 400))
        let documents: [MessagePackValue] = (0..<count).map {
            ["_id": key($0), "n": .int(Int64($0)), "group": .int(Int64($0 % 16)), "padding": padding]
        }
        _ = try test.batch(documents: documents, in: things)
        let links: [MessagePackValue] = wanted.map { ["_id": key($0), "to": key($0), "n": .int(Int64($0))] }
        _ = try test.batch(documents: links, in: try test.collection("links"))
        try test.engine.flush()
        try test.engine.close()
        return test.fileSystem
    }()

    private let disk: RoundCountingFileSystem
    private let test: TestStore
    private let things: Collection

    init() throws {
        let clone = Self.image.crashClone(keepUnsynced: 1, seed: 0)
        disk = RoundCountingFileSystem(clone)
        test = try TestStore(fileSystem: clone, through: disk)
        things = try test.collection()
    }

    private func numbers(_ documents: [MessagePackValue]) -> [Int] { documents.compactMap { $0["n"]?.intValue.map(Int.init) } }

    private func multiRead() throws -> [Int] {
        let output = OutputBytes()
        _ = try withBytes(.array(Self.wanted.map(Self.key))) {
            try test.worker.multiRead(things, keys: $0, at: .max, shape: .plain, mayBlock: true, into: output, transaction: nil)
        }
        return numbers(try output.values()[0].arrayValue ?? [])
    }

    private func aggregate(_ pipeline: MessagePackValue) throws -> [MessagePackValue] {
        let links = try test.collection("links")
        let cursor = try withBytes(pipeline) { try test.worker.makeAggregation(links, AggregateSpec(pipeline: $0)) }
        let output = OutputBytes()
        while try cursor.next(into: output, budget: StepBudget(documentCountMax: 7)).outcome != .done { cursor.park() }
        return try output.values()
    }

    enum Request: CaseIterable { case index, keys, multiRead, lookupByKey, lookupByIndex, batchWrite }

    /// The numbers of the documents that the request has read.
    private func run(_ request: Request) throws -> [Int] {
        switch request {
        case .index: return numbers(try test.query(["group": 0], in: things) { $0.hint = "group_1" })
        case .keys: return numbers(try test.query(["_id": ["$in": .array(Self.wanted.map(Self.key))]], in: things))
        case .multiRead: return try multiRead()
        case .lookupByKey, .lookupByIndex:
            let (local, foreign): (MessagePackValue, MessagePackValue) = request == .lookupByKey ? ("to", "_id") : ("n", "n")
            let rows = try aggregate([
                ["$lookup": ["from": "things", "localField": local, "foreignField": foreign, "as": "found"]]
            ])
            return numbers(rows.flatMap { $0["found"]?.arrayValue ?? [] })
        case .batchWrite:
            let deletes: [MessagePackValue] = Self.wanted.map { ["op": "delete", "key": Self.key($0)] }
            return try test.batch(operations: deletes, in: things).keys.compactMap { Int($0.dropFirst()).map { $0 - 10_000 } }
        }
    }

    @Test(arguments: Request.allCases) func scatteredDocumentsTakeFewRounds(request: Request) throws {
        let (reads, rounds) = (disk.readCount, disk.roundCount)
        #expect(try run(request) == Self.wanted)
        // The first block also holds the catalog, and is cached.
        #expect((99...130).contains(disk.readCount - reads))
        // A `$lookup` also begins a round when its first queued row has waited for long.
        #expect(disk.roundCount - rounds <= ([.lookupByKey, .lookupByIndex].contains(request) ? 50 : 10))
    }

    @Test(arguments: Request.allCases.dropLast()) func cachedDocumentsNeedNoBatch(request: Request) throws {
        _ = try run(request)
        let (reads, batches) = (disk.readCount, test.engine.readCounters.batchCount.load(ordering: .relaxed))
        #expect(try run(request) == Self.wanted)
        #expect(disk.readCount == reads)
        #expect(test.engine.readCounters.batchCount.load(ordering: .relaxed) == batches)
    }

    @Test func aLimitBoundsWhatIsReadAhead() throws {
        let reads = disk.readCount
        let keys: MessagePackValue = ["_id": ["$in": .array(Self.wanted.map(Self.key))]]
        #expect(numbers(try test.query(keys, in: things) { $0.limit = 3 }) == [0, 16, 32])
        #expect(disk.readCount - reads <= 4)
    }

    @Test func aLookupBeforeALimitComputesNoFurtherRows() throws {
        let rows = try aggregate([
            ["$set": ["quotient": ["$divide": [1, ["$subtract": ["$n", 800]]]]]],
            ["$lookup": ["from": "things", "localField": "to", "foreignField": "_id", "as": "found"]],
            ["$match": ["found": ["$exists": true]]], ["$limit": 5],
        ])
        #expect(numbers(rows) == [0, 16, 32, 48, 64])
    }

    @Test(arguments: [FaultRule.Effect.fail(errno: EIO), .short(byteCount: 9, errno: 0), .flip(byte: 20, mask: 1)])
    func aFaultIsReportedAsByASingleRead(effect: FaultRule.Effect) throws {
        disk.base.add(FaultRule(.read, count: .max, effect: effect))
        let single = errorOf { _ = try withBytes("k10016") { try test.worker.read(things, key: $0, at: .max, mayBlock: true) } }
        let batched = errorOf { _ = try multiRead() }
        #expect(single != nil && batched?.code == single?.code && batched?.message == single?.message)
        #expect(test.engine.damagedTables.count == 1)
        disk.base.removeRules()
        #expect(try multiRead() == Self.wanted)
    }

    @Test(arguments: [FaultRule.Effect.fail(errno: EINTR), .short(byteCount: 9, errno: 0), .drop])
    func aBlockThatABatchMissesIsReadAgain(effect: FaultRule.Effect) throws {
        disk.base.add(FaultRule(.read, nth: 10, count: 5, effect: effect))
        #expect(try multiRead() == Self.wanted)
        #expect(test.engine.readCounters.failedBlockCount.load(ordering: .relaxed) == 5)
        #expect(test.engine.damagedTables.isEmpty)
    }

    @Test func aCancelledRequestEndsAfterItsBatch() throws {
        test.worker.context.cancel(isKill: true)
        #expect(errorOf { _ = try multiRead() }?.code == .cancelled)
    }
}
