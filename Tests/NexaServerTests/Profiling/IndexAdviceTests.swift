import NexaTelemetry
import NexaWire
import Testing

/// Which index the log names for a query.
@Suite struct IndexAdviceTests {
    private func advice(_ filter: MessagePackValue?, sort: MessagePackValue? = nil) -> String? {
        IndexAdvice(filter: filter, sort: sort)?.text
    }

    @Test func equalitiesComeFirst() {
        #expect(advice(["age": ["$gt": 3], "city": "Rome"]) == "{city: 1, age: 1}")
        #expect(advice(["$and": [["a": ["$in": [1, 2]]], ["b": ["$eq": 1]]]]) == "{a: 1, b: 1}")
    }

    @Test func theOrderTakesThePlaceOfABound() {
        #expect(advice(["city": "Rome", "age": ["$gt": 3]], sort: "-at") == "{city: 1, at: -1}")
        #expect(advice(nil, sort: ["a": 1, "b": -1]) == "{a: 1, b: -1}")
        #expect(advice(["a.b": 1]) == "{'a.b': 1}")
        #expect(advice(["a": 1], sort: [["a", -1], ["b", 1]]) == "{a: 1, b: 1}")
    }

    @Test func anIndexWithTheSameEffectIsRecognized() throws {
        let advice = try #require(IndexAdvice(filter: ["a": 1, "b": 1], sort: ["c": 1, "d": -1]))
        func isServed(_ keys: String...) -> Bool {
            advice.isServed(by: keys.map { .init(String($0.suffix(1)), isDescending: $0.hasPrefix("-")) })
        }
        #expect(isServed("a", "b", "c", "-d"))
        #expect(isServed("-b", "a", "-c", "d", "e"))
        #expect(!isServed("a", "b", "c", "d"))
        #expect(!isServed("a", "c", "b", "-d"))
        #expect(!isServed("a", "b", "c"))
    }

    @Test func whatNoIndexHelpsHasNone() {
        #expect(advice(nil) == nil)
        #expect(advice(["$or": [["a": 1], ["b": 2]]]) == nil)
        #expect(advice(["a": ["$ne": 1]]) == nil)
        #expect(advice(nil, sort: "_id") == nil)
    }
}
