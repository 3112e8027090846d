import NexaTelemetry
import NexaTestKit
import NexaWire
import Testing

@Suite struct NormalizedQueryTests {
    private func normalized(filter: [UInt8]? = nil, sort: [UInt8]? = nil, pipeline: [UInt8]? = nil) -> NormalizedQuery? {
        (filter ?? []).withUnsafeBytes { filterBytes in
            (sort ?? []).withUnsafeBytes { sortBytes in
                (pipeline ?? []).withUnsafeBytes { pipelineBytes in
                    var parts = QueryParts()
                    parts.filter = filter.map { _ in filterBytes }
                    parts.sort = sort.map { _ in sortBytes }
                    parts.pipeline = pipeline.map { _ in pipelineBytes }
                    return NormalizedQuery(parts)
                }
            }
        }
    }

    @Test(arguments: [
        (#"{"b": "x", "a": {"$lt": 9, "$gt": 1}}"#, #"{"a": {"$gt": ?, "$lt": ?}, "b": ?}"#),
        (#"{"a": {"$in": [1, 2, 3]}, "b": [1], "c": {"secret": 1}}"#, #"{"a": {"$in": ?}, "b": ?, "c": ?}"#),
        (#"{"$or": [{"a": 1}, {"b": 1}, {"a": 2}]}"#, #"{"$or": [{"a": ?}, {"b": ?}]}"#),
        (#"{"a": {"$elemMatch": {"b": {"$not": {"$regex": "x"}}}}}"#, #"{"a": {"$elemMatch": {"b": {"$not": {"$regex": ?}}}}}"#),
        (#"{"a": {"$eq": {"secret": 1}}, "price": "$100"}"#, #"{"a": {"$eq": ?}, "price": ?}"#),
        (#"{"$text": {"$search": "x"}, "$and": {"secret": 1}}"#, #"{"$and": ?, "$text": {"$search": ?}}"#),
    ])
    func aFilterLosesItsValues(filter: String, shape: String) throws {
        #expect(normalized(filter: try JSONParser.parse(filter))?.text == "{\"filter\": \(shape)}")
    }

    @Test(arguments: [
        (#"{"$match": {"price": "$100"}}"#, #"{"$match": {"price": ?}}"#),
        (#"{"$group": {"_id": "$a", "n": {"$sum": 1}}}"#, #"{"$group": {"_id": "$a", "n": {"$sum": ?}}}"#),
        (
            #"{"$set": {"a": {"$concat": ["x", "y", "$b", {"$literal": "$5"}]}}}"#,
            #"{"$set": {"a": {"$concat": [?, "$b", {"$literal": ?}]}}}"#
        ),
        (#"{"$sort": {"b": -1, "a": 1}}"#, #"{"$sort": {"b": -1, "a": 1}}"#),
        (#"{"$facet": {"f": [{"$match": {"a": "$1"}}]}}"#, #"{"$facet": {"f": [{"$match": {"a": ?}}]}}"#),
        (#"{"$lookup": {"from": "c", "as": "d", "let": {"a": "x"}}}"#, #"{"$lookup": {"from": "c", "as": "d", "let": ?}}"#),
        (#"{"$textSearch": {"text": "$5 bill"}}"#, #"{"$textSearch": ?}"#),
    ])
    func aStageKeepsOnlyNames(stage: String, shape: String) throws {
        #expect(normalized(pipeline: try JSONParser.parse("[\(stage)]"))?.text == "{\"pipeline\": [\(shape)]}")
    }

    @Test func theLeadingStagesOfAPipelineGetAdvice() throws {
        let stages = #"[{"$match": {"a": 1}}, {"$match": {"b": 1}}, {"$sort": {"c": -1}}, {"$match": {"d": 1}}]"#
        #expect(normalized(pipeline: try JSONParser.parse(stages))?.advice?.text == "{a: 1, b: 1, c: -1}")
        #expect(normalized(pipeline: try JSONParser.parse(#"[{"$limit": 1}, {"$match": {"a": 1}}]"#))?.advice == nil)
        #expect(normalized(sort: try JSONParser.parse(#"["-a", "b"]"#))?.advice?.text == "{a: -1, b: 1}")
    }

    @Test func aLargeQueryHasASmallShape() {
        let wide: MessagePackValue = .map((0..<5_000).map { .init(String(repeating: "é", count: 200) + "\($0)", 1) })
        let text = normalized(filter: wide.encoded())?.text ?? ""
        #expect(text.hasSuffix("...") && (1_000...1_027).contains(text.utf8.count))
    }

    /// Random trees of operators and fields, valid as queries or not.
    @Test func noValueOfAFilterSurvives() {
        var random = SeededGenerator(seed: 35)
        let names = ["a", "b.c", "$and", "$or", "$not", "$elemMatch", "$in", "$eq", "$text", "$sort", "$match"]
        func tree(_ depth: Int) -> MessagePackValue {
            switch random.below(depth == 0 ? 3 : 7) {
            case 0: "secret"
            case 1: "$secret"
            case 2: 777
            case 3: .array((0..<random.below(3)).map { _ in tree(depth - 1) })
            default: .map((0...random.below(3)).map { _ in .init(names[random.below(names.count)], tree(depth - 1)) })
            }
        }
        for _ in 0..<500 {
            let filter = tree(5)
            let pipeline: MessagePackValue = [["$match": filter]]
            let text = normalized(filter: filter.encoded(), pipeline: pipeline.encoded())?.text ?? "secret"
            #expect(!text.contains("secret") && !text.contains("777"), "\(text)")
        }
    }
}
