import NexaDocuments
import NexaVectorIndex
import Testing

struct SearchDepthsTests {
    @Test func depthsCoverTheShareOfEachEffort() {
        let few = [800, 120, 40, 20, 10, 8, 2, 0]
        let many = [300, 300, 200, 100, 50, 30, 10, 10]
        let none = [Int](repeating: 0, count: 8)
        #expect(SearchDepths(ranks: [few, many, none]) == SearchDepths([2, 5, 8, 4, 6, 8, 6, 8, 8]))
        #expect(SearchDepths(ranks: [many, few, few]) == SearchDepths([5, 5, 5, 6, 6, 6, 8, 8, 8]), "more never need less")
    }

    @Test func depthsBetweenAndBeyondTheMeasuredOnes() throws {
        let depths = try #require(SearchDepths([1, 2, 3, 10, 40, 100, 20, 80, 200]))
        for (effort, wanted, expected) in [
            (.balanced, 1, 10), (.balanced, 10, 10), (.balanced, 32, 20), (.balanced, 1_000, 100), (.balanced, 10_000, 200),
            (.balanced, 1e9, 400), (.thorough, 100, 80), (.fast, 10, 3), (.percentage(25), 10, 100),
        ] as [(SearchEffort, Double, Int)] {
            #expect(depths.depth(effort, wanted: wanted, vectorCount: 100_000, partitionCount: 400) == expected)
        }
    }

    @Test func damagedDepthsAreRefused() {
        #expect(SearchDepths([1, 2, 3]) == nil)
        #expect(SearchDepths([1, 2, 3, 1, 2, 3, 1, 2, 0]) == nil)
    }
}
