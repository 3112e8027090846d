import NexaAggregation
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaTestKit
import NexaWire
import Testing

/// What the end-to-end tests cannot reach: memory that is used up, steps of any size, and what is left on the disk.
struct AggregationTests {
    private func run(
        _ pipeline: MessagePackValue, over things: Collection?, _ test: TestStore, budget: StepBudget = StepBudget(),
        _ adjust: (inout AggregateSpec) -> Void = { _ in }
    ) throws -> [MessagePackValue] {
        let cursor = try withBytes(pipeline) { pipeline in
            var spec = AggregateSpec(pipeline: pipeline)
            spec.atLeast = test.engine.appliedLSN
            adjust(&spec)
            return try test.worker.makeAggregation(things, spec)
        }
        let output = OutputBytes()
        while try cursor.next(into: output, budget: budget).outcome != .done {}
        return try output.values()
    }

    /// 2,000 documents with 500 values of `k`, each four times, in an order that is not theirs.
    private func filled(_ test: TestStore) throws -> Collection {
        let things = try test.collection()
        let documents = (0..<2_000).map { (place: Int) -> MessagePackValue in
            let key = MessagePackValue.string(String(10_000 + place))
            return ["_id": key, "k": .int(Int64(place * 7 % 500)), "n": .int(Int64(place)), "text": "some words"]
        }
        _ = try test.batch(documents: documents, in: things)
        return things
    }

    @Test(arguments: [64 << 20, 100_000, 30_000])
    func sortsGoOnBeyondTheirMemory(byteCountMax: Int) throws {
        let test = try TestStore()
        let things = try filled(test)
        let files = try test.fileSystem.list("/data")
        let expected = (0..<2_000).sorted { ($0 * 7 % 500, $0) < ($1 * 7 % 500, $1) }
        // Rows that sort alike keep the order in which they came.
        let rows = try run([["$sort": ["k": 1]]], over: things, test) { $0.stageByteCountMax = byteCountMax }
        #expect(rows.map(\.id) == expected.map { String(10_000 + $0) })
        let few = try run([["$sort": ["k": 1]], ["$skip": 3], ["$limit": 700]], over: things, test) {
            $0.stageByteCountMax = byteCountMax
        }
        #expect(few.map(\.id) == expected[3..<703].map { String(10_000 + $0) })
        #expect(try test.fileSystem.list("/data") == files)
    }

    @Test(arguments: [64 << 20, 100_000, 30_000])
    func groupsGoOnBeyondTheirMemory(byteCountMax: Int) throws {
        let test = try TestStore()
        let things = try filled(test)
        let group: MessagePackValue = [
            "$group": [
                "_id": "$k", "count": ["$sum": 1], "sum": ["$sum": "$n"], "avg": ["$avg": "$n"], "min": ["$min": "$n"],
                "max": ["$max": "$n"],
                "first": ["$first": "$n"], "last": ["$last": "$n"], "all": ["$push": "$n"],
                "set": ["$addToSet": ["$mod": ["$n", 2]]],
                "deviation": ["$stdDevPop": "$n"],
                "middle": ["$percentile": ["input": "$n", "p": [0.5], "method": "approximate"]],
            ]
        ]
        let rows = try run([group, ["$sort": ["_id": 1]]], over: things, test) { $0.stageByteCountMax = byteCountMax }
        #expect(rows.count == 500)
        for (key, row) in rows.enumerated() {
            // The four numbers lie 500 apart: `first` is that one below 500 which gives `key`.
            let first = (0..<500).first { $0 * 7 % 500 == key }!
            let numbers = [first, first + 500, first + 1_000, first + 1_500].map { MessagePackValue.int(Int64($0)) }
            let middle = Double(first + 750)
            #expect(row["_id"] == .int(Int64(key)) && row["count"] == 4 && row["sum"] == .int(Int64(4 * first + 3_000)))
            #expect(row["avg"] == .double(middle) && row["min"] == numbers[0] && row["max"] == numbers[3])
            #expect(row["first"] == numbers[0] && row["last"] == numbers[3] && row["all"] == .array(numbers))
            #expect(row["set"] == [.int(Int64(first % 2))] && row["middle"] == [.double(Double(first + 500))])
            // The root of (750² + 250² + 250² + 750²) / 4.
            #expect(abs((row["deviation"]?.doubleValue ?? 0) - 559.016_994_374_947) < 1e-6)
        }
    }

    @Test func stepsOfAnySizeGiveTheSameRows() throws {
        let test = try TestStore()
        let things = try test.collection()
        _ = try test.batch(documents: (0..<30).map { ["n": .int($0), "list": [1, 2, 3]] }, in: things)
        let pipeline: MessagePackValue = [
            ["$unwind": "$list"], ["$lookup": ["from": "things", "localField": "list", "foreignField": "n", "as": "same"]],
            ["$facet": ["all": [["$project": ["_id": 0, "n": 1, "same.n": 1]]], "few": [["$limit": 2], ["$count": "count"]]]],
            ["$unwind": "$all"],
        ]
        let whole = try run(pipeline, over: things, test)
        #expect(whole.count == 90 && whole[4]["all"] == ["n": 1, "same": [["n": 2]]] && whole[89]["few"] == [["count": 2]])
        for budget in [
            StepBudget(documentCountMax: 1), StepBudget(nanoseconds: 0), StepBudget(byteCountMax: 100, nanoseconds: 1),
        ] {
            #expect(try run(pipeline, over: things, test, budget: budget) == whole)
        }
    }

    @Test func whatEndsItFromOutside() throws {
        let test = try TestStore()
        let things = try filled(test)
        let pipeline: MessagePackValue = [["$sort": ["k": 1]]]
        #expect(errorOf { _ = try run(pipeline, over: things, test) { $0.deadline = 1 } }?.code == .timeout)
        let cursor = try withBytes(pipeline) { try test.worker.makeAggregation(things, AggregateSpec(pipeline: $0)) }
        cursor.context.cancel()
        #expect(errorOf { _ = try cursor.next(into: OutputBytes(), budget: StepBudget()) }?.code == .cancelled)
    }

    @Test func aLookUpInFrontOfACountCanBeCancelled() throws {
        let test = try TestStore()
        let things = try filled(test)
        // Found by key: each row makes a search of its own.
        let pipeline: MessagePackValue = [
            ["$lookup": ["from": "things", "localField": "_id", "foreignField": "_id", "as": "same"]],
            ["$match": ["same": ["$size": 1]]], ["$count": "count"],
        ]
        #expect(try run(pipeline, over: things, test, budget: StepBudget(nanoseconds: 0)) == [["count": 2_000]])
        let cursor = try withBytes(pipeline) { pipeline in
            var spec = AggregateSpec(pipeline: pipeline)
            spec.atLeast = test.engine.appliedLSN
            return try test.worker.makeAggregation(things, spec)
        }
        #expect(try cursor.next(into: OutputBytes(), budget: StepBudget(nanoseconds: 0)).outcome == .paused)
        cursor.context.cancel()
        #expect(errorOf { _ = try cursor.next(into: OutputBytes(), budget: StepBudget()) }?.code == .cancelled)
    }

    @Test func aLookUpTakesWhateverADocumentHolds() throws {
        let test = try TestStore()
        let (rows, others) = (try test.collection("rows"), try test.collection("others"))
        try test.createIndex("value", on: others)
        let reference: MessagePackValue = ["$ref": "users", "$id": 7]
        _ = try test.batch(documents: [["_id": "a", "value": 59_999], ["_id": "b", "value": reference]], in: others)
        _ = try test.batch(
            documents: [["_id": "many", "values": .array((0..<60_000).map { .int($0) })], ["_id": "one", "values": reference]],
            in: rows)
        let found = try run(
            [
                ["$lookup": ["from": "others", "localField": "values", "foreignField": "value", "as": "found"]],
                ["$project": ["found._id": 1]],
            ], over: rows, test)
        #expect(found == [["_id": "many", "found": [["_id": "a"]]], ["_id": "one", "found": [["_id": "b"]]]])
    }

    @Test func numbersThatAreEqualAreOneGroup() throws {
        let test = try TestStore()
        let things = try test.collection()
        let values: [MessagePackValue] = [
            1, 1.0, -0.0, 0, .float32(1), 0.5, .uint(1 << 63), 9_223_372_036_854_775_808.0, ["a": [1.0]], ["a": [1]], "1", true,
        ]
        _ = try test.batch(documents: values.enumerated().map { ["_id": .string(String(10 + $0)), "v": $1] }, in: things)
        let rows = try run([["$group": ["_id": "$v", "count": ["$sum": 1]]]], over: things, test)
        #expect(rows.map { $0["count"] } == [3, 2, 1, 2, 2, 1, 1])
    }
}
