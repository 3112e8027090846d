import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaWire
import Testing

struct DistinctTests {
    private func distinct(
        _ field: String, _ filter: MessagePackValue = .null, in things: Collection, _ test: TestStore,
        _ adjust: (inout DistinctSpec) -> Void = { _ in }
    ) throws -> [MessagePackValue] {
        try Array(field.utf8).withUnsafeBytes { field in
            try withBytes(filter) { filter in
                var spec = DistinctSpec(field: field)
                spec.filter = filter
                spec.atLeast = test.engine.appliedLSN
                adjust(&spec)
                let query = try test.worker.makeDistinct(things, spec, transaction: nil)
                while try query.step(budget: StepBudget()) != .done {}
                let output = OutputBytes()
                try query.appendValues(to: output)
                return try output.values().first?.arrayValue ?? []
            }
        }
    }

    @Test func valuesComeOnceAndInTheOrderOfASort() throws {
        let test = try TestStore()
        let things = try test.collection()
        _ = try test.batch(
            documents: [
                ["_id": "a", "v": "b", "m": ["x": 1]], ["_id": "b", "v": 2, "m": [["x": 3], ["x": 1], ["y": 1]]],
                ["_id": "c", "v": [2.0, "a", ["b"], nil]], ["_id": "d"], ["_id": "e", "v": []], ["_id": "f", "v": true],
                ["_id": "g", "v": 1.5, "m": ["x": [2, 3]]], ["_id": "h", "v": ["k": 1]], ["_id": "i", "v": "b", "m": 7],
            ], in: things)
        #expect(try distinct("v", in: things, test) == [nil, 1.5, 2, "a", "b", ["k": 1], ["b"], true])
        #expect(try distinct("m.x", in: things, test) == [1, 2, 3])
        #expect(try distinct("m.0.x", in: things, test) == [3])
        #expect(try distinct("v.1", in: things, test) == ["a"])
        #expect(try distinct("v", ["_id": ["$gte": "g"]], in: things, test) == [1.5, "b", ["k": 1]])
        #expect(try distinct("none", in: things, test) == [])
        #expect(try distinct("v", in: things, test) { $0.limit = 3 } == [nil, 1.5, 2])
        #expect(try distinct("v", in: things, test) { $0.limit = 0 } == [])
        #expect(errorOf { _ = try distinct("a..b", in: things, test) }?.code == .badRequest)
    }

    @Test func memoryHasALimitThatTheValuesAloneCountFor() throws {
        let test = try TestStore()
        let things = try test.collection()
        // 3,000 documents with 1,000 values of 5 bytes each, in an order that is not theirs.
        let documents = (0..<3_000).map { ["v": .string(String(1_000 + $0 * 7 % 1_000))] as MessagePackValue }
        _ = try test.batch(documents: documents, in: things)
        let all = (1_000..<2_000).map { MessagePackValue.string(String($0)) }
        #expect(try distinct("v", in: things, test) == all)
        #expect(try distinct("v", in: things, test) { $0.resultByteCountMax = 5_000 } == all)
        #expect(
            errorOf { _ = try distinct("v", in: things, test) { $0.resultByteCountMax = 4_999 } }?.code == .resultTooLarge)
        // The lowest ones fit, whatever else there is.
        let few = try distinct("v", in: things, test) { spec in
            spec.limit = 10
            spec.resultByteCountMax = 50
        }
        #expect(few == Array(all[..<10]))
    }
}
