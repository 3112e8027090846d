import NexaAggregation
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaTestKit
import NexaWire
import Synchronization
import Testing

/// The hash join of a `$lookup` returns what its searches and the `$unwind` behind them return.
struct JoinTableTests {
    private static let outerCount = 600
    private static let innerCount = 60

    /// Equal values come in several encodings. Nil: the field is missing.
    private static func key(_ random: inout SeededGenerator, arrayShare: Double) -> MessagePackValue? {
        if random.chance(arrayShare) {
            return .array((0..<random.below(4)).map { _ in key(&random, arrayShare: 0.1) ?? .null })
        }
        let number = Int64(random.below(12)) * [1, 100, -1, 1 << 33][random.below(4)]
        let keys: [MessagePackValue?] = [
            .int(number), .int(number), .double(Double(number)), TypedValue.decimal(Decimal128(Int128(number))).value,
            .string("k\(number)"), ["a": .int(number)], ["a": .double(Double(number))], .double(.nan), .null, nil,
        ]
        return keys[random.below(keys.count)]
    }

    private static func documents(_ count: Int, arrayShare: Double, _ random: inout SeededGenerator) -> [MessagePackValue] {
        let isWide = random.chance(0.5)
        return (0..<count).map { place -> MessagePackValue in
            let number = Int64(place)
            var entries: [MessagePackValue.Entry] = [.init("_id", .int(number)), .init("n", .int(number % 7))]
            if let key = key(&random, arrayShare: arrayShare) { entries += [.init("key", key), .init("in", ["key": key])] }
            if random.chance(0.1) { entries.append(.init("o", [5, ["x": 1], [["x": 2]]][random.below(3)])) }
            for field in 0..<(isWide ? 40 : 0) {
                entries.append(.init("w\(field)" + String(repeating: "x", count: field), .int(number << field)))
            }
            if random.chance(0.2) { entries[1...].shuffle(using: &random) }
            return .map(entries)
        }
    }

    /// With `isNumbered` the stages stay apart, since the unwind has to count the matches.
    private static func join(_ local: String, _ foreign: String, as path: String, keepsRows: Bool, isNumbered: Bool)
        -> [MessagePackValue]
    {
        let lookup: MessagePackValue = [
            "from": "inner", "localField": .string(local), "foreignField": .string(foreign), "as": .string(path),
        ]
        let unwind: [MessagePackValue.Entry] = [
            .init("path", .string("$" + path)), .init("preserveNullAndEmptyArrays", .bool(keepsRows)),
        ]
        return [["$lookup": lookup], ["$unwind": .map(unwind + (isNumbered ? [.init("includeArrayIndex", "i")] : []))]]
            + (isNumbered ? [["$unset": "i"]] : [])
    }

    private static func pipeline(_ seed: UInt64, isNumbered: Bool) -> MessagePackValue {
        var random = SeededGenerator(seed: seed)
        let path = ["o", "o", "in.o"][random.below(3)]
        func field(_ name: String) -> MessagePackValue { .string("$\(path).\(name)") }
        var stages = join(
            ["key", "in.key", "n"][random.below(3)], ["key", "in.key", "_id"][random.below(3)], as: path,
            keepsRows: random.chance(0.3), isNumbered: isNumbered)
        if random.chance(0.2) { stages.removeLast(stages.count - 1) }
        if random.chance(0.4) { stages.append(["$match": .map([.init(path + ".n", ["$lt": 3])])]) }
        if random.chance(0.4) {
            stages += join(path + ".n", "_id", as: "p", keepsRows: random.chance(0.3), isNumbered: isNumbered)
        }
        let ends: [[MessagePackValue]] = [
            [], [["$limit": 500]], [["$count": "rows"]], [["$project": .map([.init(path + ".in", 1), .init("w1x", 1)])]],
            [["$group": ["_id": field("n"), "ids": ["$push": [field("_id"), "$_id", "$p._id", "$w2xx"]]]]],
            [["$set": ["sum": ["$sum": [field("w0"), "$n"]]]], ["$group": ["_id": "$n", "sums": ["$push": "$sum"]]]],
            [["$sort": .map([.init(path + ".w0", -1), .init("_id", 1)])], ["$project": ["all": .string("$" + path)]]],
        ]
        return .array(stages + ends[random.below(ends.count)])
    }

    private func run(
        _ pipeline: MessagePackValue, _ outer: Collection, _ test: TestStore, byteCountMax: Int = .max,
        budget: StepBudget = StepBudget(), helpers: TestHelpers? = nil
    ) throws -> (rows: [UInt8], examinedCount: Int) {
        test.worker.context = WorkContext(test.store.memory, .committed)
        test.worker.context.parallelism = helpers?.parallelism
        defer { helpers?.join() }
        let cursor = try withBytes(pipeline) { pipeline in
            var spec = AggregateSpec(pipeline: pipeline)
            (spec.atLeast, spec.stageByteCountMax) = (test.engine.appliedLSN, byteCountMax)
            return try test.worker.makeAggregation(outer, spec)
        }
        let output = OutputBytes()
        while try cursor.next(into: output, budget: budget).outcome != .done { cursor.park() }
        // The length of a header may depend on the fields that a projection has dropped.
        return (try output.values().flatMap { $0.encoded() }, cursor.scannedCount)
    }

    @Test func itReturnsTheRowsOfBothStagesInTheirOrder() throws {
        let seed = SeededGenerator.seed(default: 20_270_106)
        var random = SeededGenerator(seed: seed)
        for round in 0..<TestScale.count(100, small: 4) {
            let test = try TestStore()
            let (outer, inner) = (try test.collection(), try test.collection("inner"))
            _ = try test.batch(
                documents: Self.documents(Self.outerCount, arrayShare: round % 2 == 0 ? 0 : 0.004, &random), in: outer)
            _ = try test.batch(documents: Self.documents(Self.innerCount, arrayShare: 0.2, &random), in: inner)
            try test.engine.flush()
            for _ in 0..<8 {
                let request = random.next()
                // No table fits in so few bytes.
                let expected = try run(Self.pipeline(request, isNumbered: true), outer, test, byteCountMax: 200).rows
                let pipeline = Self.pipeline(request, isNumbered: false)
                let short = StepBudget(documentCountMax: 3, nanoseconds: 0)
                let results = [
                    try run(pipeline, outer, test), try run(pipeline, outer, test, budget: short),
                    try run(pipeline, outer, test, byteCountMax: 2_000),
                    try run(pipeline, outer, test, budget: short, helpers: TestHelpers(random.chance(0.5) ? .inline : .threads)),
                ]
                let differing = results.indices.filter { results[$0].rows != expected }
                #expect(differing.isEmpty, "seed \(seed), round \(round): \(JSONText.write(pipeline))")
            }
            test.worker.context.finish()
            #expect(test.store.memory.counters.load.grantedByteCount == 0)
        }
    }

    /// The first join reads a document for each row that reaches it, since its table does not fit.
    @Test(arguments: [nil, TestHelpers.Mode.inline])
    func aSelectiveJoinFiltersTheRowsBeforeEarlierOnes(mode: TestHelpers.Mode?) throws {
        let (test, count) = (try TestStore(), Int64(20_000))
        let (outer, inner) = (try test.collection(), try test.collection("inner"))
        let text = MessagePackValue.string(String(repeating: "w", count: 200))
        func key(_ number: Int64) -> MessagePackValue { number % 5_000 == 4_999 ? [3, 7] : .int(number % 100) }
        _ = try test.batch(documents: (0..<count).map { ["_id": .int($0), "n": .int($0 % 997), "key": key($0)] }, in: outer)
        _ = try test.batch(documents: (0..<997).map { ["_id": .int($0), "text": text] }, in: inner)
        _ = try test.batch(documents: [["_id": 3]], in: try test.collection("few"))
        func pipeline(local: String, keepsRows: Bool = false) -> MessagePackValue {
            let unwind: MessagePackValue = ["path": "$p", "preserveNullAndEmptyArrays": .bool(keepsRows)]
            let last: [MessagePackValue] = [
                ["$lookup": ["from": "few", "localField": .string(local), "foreignField": "_id", "as": "p"]], ["$unwind": unwind],
                ["$group": ["_id": nil, "ids": ["$push": "$_id"], "text": ["$max": "$o.text"]]], ["$unset": "text"],
            ]
            return .array(Self.join("n", "_id", as: "o", keepsRows: false, isNumbered: false) + last)
        }
        func ids(_ pipeline: MessagePackValue) throws -> (ids: [MessagePackValue]?, examinedCount: Int) {
            let (rows, examinedCount) = try run(pipeline, outer, test, byteCountMax: 100_000, helpers: mode.map(TestHelpers.init))
            return (try MessagePackValue(decoding: rows)["ids"]?.arrayValue, examinedCount)
        }
        let filtered = try ids(pipeline(local: "key"))
        #expect(filtered.ids == (0..<count).filter { $0 % 100 == 3 || $0 % 5_000 == 4_999 }.map { .int($0) })
        #expect(filtered.examinedCount < 20_000 + 7_000)
        #expect(try ids(pipeline(local: "key", keepsRows: true)).ids == (0..<count).map { .int($0) })
        #expect(try ids(pipeline(local: "o._id")).ids == (0..<count).filter { $0 % 997 == 3 }.map { .int($0) })
    }

    @Test func helpersProbeTheTableInPlaceOfPointReads() throws {
        let test = try TestStore()
        let (outer, inner) = (try test.collection(), try test.collection("inner"))
        let text = MessagePackValue.string(String(repeating: "w", count: 200))
        _ = try test.batch(documents: (0..<3_000).map { ["_id": .int($0), "n": .int($0 % 100), "text": text] }, in: outer)
        _ = try test.batch(documents: (0..<50).map { ["_id": .int($0), "price": .int(2 * $0)] }, in: inner)
        try test.engine.flush()
        let stages = Self.join("n", "_id", as: "o", keepsRows: false, isNumbered: false)
        let pipeline = MessagePackValue.array(stages + [["$group": ["_id": nil, "sum": ["$sum": "$o.price"]]]])
        let helpers = TestHelpers(.inline)
        let (rows, examinedCount) = try run(pipeline, outer, test, helpers: helpers)
        #expect(try MessagePackValue(decoding: rows) == ["_id": nil, "sum": .int(30 * 49 * 50)])
        #expect(examinedCount < 3_000 + 3 * 50 && helpers.morselCount.load(ordering: .relaxed) > 0)
    }
}
