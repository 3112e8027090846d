import NexaProfiling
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

    @Test func whatNoIndexHelpsHasNone() {
        #expect(advice(nil) == nil)
        #expect(advice(["$or": [["a": 1], ["b": 2]]]) == nil)
        #expect(advice(["a": ["$ne": 1]]) == nil)
        #expect(advice(nil, sort: "_id") == nil)
    }
}
