import NexaVectorIndex
import Testing

struct VectorSearchChoiceTests {
    /// documents, limit, documents that the filter leads to (-: no way but all), what the index is ──► what the search does
    private static let cases = """
        1000000  10      -        ready    vector index
        1000000  10      -        missing  no vector index has this field, these dimensions and this metric
        1000000  10      -        otherMetric      the vector index on this field has another metric
        1000000  10      -        otherDimensions  the vector index on this field has other dimensions
        1000000  10      -        unbuilt  the vector index is not built yet
        9999     10      -        ready    the collection has few documents
        10000    10      -        ready    vector index
        10000    1000    -        ready    vector index
        10000    1001    -        ready    so many results are most of the collection's
        1000000  10      0        ready    the filter leads to few documents
        1000000  10      1        ready    the filter leads to few documents
        1000000  10      2000     ready    the filter leads to few documents
        1000000  10      100000   ready    vector index
        1000000  1000    20000    ready    the filter leads to few documents
        1000000  10      1000000  ready    vector index
        """

    @Test func numbersDecideWhatIsRead() throws {
        for line in Self.cases.split(separator: "\n") {
            let words = line.split(separator: " ", maxSplits: 4, omittingEmptySubsequences: true)
            let state = try #require(VectorSearchChoice.IndexState(rawValue: String(words[3])))
            var choice = VectorSearchChoice(documentCount: try #require(Int(words[0])))
            choice.wantedCount = try #require(Int(words[1]))
            choice.filteredCount = Int(words[2])
            choice.index = state
            #expect(choice.reason.rawValue == words[4].drop { $0 == " " }, "\(line)")
            choice.isExact = true
            #expect(choice.reason == .requested)
        }
    }

    @Test func keysOfAnIndexAreReadForFiltersOfMiddleWidth() {
        var choice = VectorSearchChoice(documentCount: 1_000_000)
        choice.isFilterIndexed = true
        choice.filteredCount = 500
        #expect(choice.reason == .narrowFilter)
        choice.isEstimated = true
        #expect(choice.reason == .index && choice.readsFilterKeys, "the entries tell whether it is narrow")
        choice.filteredCount = 5_000
        #expect(choice.reason == .index && choice.readsFilterKeys)
        choice.filteredCount = 100_000
        #expect(choice.reason == .index && !choice.readsFilterKeys)
    }

    @Test func aSearchIsGivenUpWhereAScanCostsLess() {
        var choice = VectorSearchChoice(documentCount: 1_000_000)
        choice.wantedCount = 10
        // The share of the matches decides, not how much was read already.
        #expect(!choice.isRare(matchedCount: 0, among: 100))
        #expect(!choice.isRare(matchedCount: 100, among: 1_000))
        #expect(choice.isRare(matchedCount: 0, among: 20_000))
        #expect(choice.isRare(matchedCount: 1, among: 50_000))
        #expect(!choice.isRare(matchedCount: 50, among: 50_000))
    }
}
