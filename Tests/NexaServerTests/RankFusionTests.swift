import NexaCommands
import Testing

struct RankFusionTests {
    /// Each letter is a key.
    private func fuse(_ text: String, _ vector: String, _ fusion: RankFusion = RankFusion()) -> (String, [RankFusion.Result]) {
        let results = fusion.fuse(text: text.utf8.map { [$0] }, vector: vector.utf8.map { [$0] })
        let keys = results.map { result in result.textIndex.map { Array(text)[$0] } ?? Array(vector)[result.vectorIndex!] }
        return (String(keys), results)
    }

    @Test func aDocumentInBothRankingsBeatsTheFirstOfOne() {
        let (order, results) = fuse("abc", "dc")
        #expect(order == "cadb")
        let (first, second, third): (Double, Double, Double) = (1 / 61, 1 / 62, 1 / 63)
        #expect(results.map(\.score) == [third + second, first, first, second])
        #expect(results.map(\.textIndex) == [2, 0, nil, 1])
        #expect(results.map(\.vectorIndex) == [1, nil, 0, nil])
    }

    @Test func equalScoresAreInKeyOrder() {
        #expect(fuse("zb", "ay").0 == "azby")
        #expect(fuse("ba", "ab").0 == "ab")
    }

    @Test func weightsScaleTheRankings() {
        var fusion = RankFusion()
        fusion.vectorWeight = 2
        #expect(fuse("ab", "cd", fusion).0 == "cdab")
        fusion.textWeight = 0
        let (order, results) = fuse("abc", "cb", fusion)
        #expect(order == "cb" && results.map(\.textIndex) == [2, 1])
    }

    @Test func aSmallConstantFavorsTheFirstRanks() {
        var fusion = RankFusion()
        fusion.rankConstant = 0
        let (order, results) = fuse("abc", "dec", fusion)
        #expect(order == "adcbe")
        let scores: [Double] = [1, 1, 2 / 3, 0.5, 0.5]
        #expect(results.map(\.score) == scores)
    }

    @Test func anEmptyRankingLeavesTheOther() {
        #expect(fuse("", "ba").0 == "ba" && fuse("ba", "").0 == "ba" && fuse("", "").0 == "")
    }
}
