import NexaDocuments
import NexaVectorIndex
import Testing

struct StoppingRuleTests {
    @Test func theRuleWeighsRankAgainstDistance() {
        let rule = StoppingRule(exponent: 3, reach: 80)
        #expect(rule.reads(rank: 10, centroidDistance: 2, resultDistance: 1))
        #expect(!rule.reads(rank: 11, centroidDistance: 2, resultDistance: 1))
        #expect(rule.reads(rank: 640, centroidDistance: 1, resultDistance: 2))
        #expect(rule.reads(rank: 1_000_000, centroidDistance: 1, resultDistance: .infinity))
        #expect(rule.reads(rank: 1_000_000, centroidDistance: 0, resultDistance: 0))
        for exact: Float in [0, -1e-7] { #expect(!rule.reads(rank: 1, centroidDistance: 1, resultDistance: exact)) }
    }

    /// Easy queries have their neighbours in the first 5 partitions and hard ones in the first 80.
    /// A fixed depth would read 70 or more for both.
    @Test func theFitSeparatesEasyFromHardQueries() {
        var fit = StoppingFit()
        let distances = (0..<200).map { 1 + Float($0) / 200 }
        for column in SearchDepths.neighbourCounts.indices {
            fit.add(column: column, neighbourRanks: (0..<80).map { $0 % 5 }, centroidDistances: distances, resultDistance: 0.5)
            fit.add(column: column, neighbourRanks: Array(0..<80), centroidDistances: distances, resultDistance: 1.2)
        }
        for (rule, recall) in zip(fit.rules.rules, SearchDepths.recalls) {
            func depth(_ distance: Float) -> Int {
                max(
                    3,
                    distances.indices.count {
                        rule.reads(rank: $0 + 1, centroidDistance: distances[$0], resultDistance: distance)
                    })
            }
            #expect(Double(16 * min(5, depth(0.5)) + min(80, depth(1.2))) >= 160 * recall)
            #expect(depth(0.5) <= 10 && depth(1.2) <= 85, "\(rule)")
        }
    }

    @Test func withoutQueriesEveryPartitionIsRead() {
        for rule in StoppingFit().rules.rules { #expect(rule.reads(rank: 1 << 20, centroidDistance: 1e9, resultDistance: 0)) }
    }

    @Test func tiersDoubleUntilThePageIsCovered() {
        func tiers(skip: Int, limit: Int) -> [[Range<Int>]] {
            var tiers = PageTiers(skip: skip, limit: limit)
            var all = [[tiers.ranks, tiers.shown]]
            while !tiers.isLast {
                tiers.advance()
                all.append([tiers.ranks, tiers.shown])
            }
            return all.map { $0.filter { !$0.isEmpty } }
        }
        #expect(tiers(skip: 0, limit: 10) == [[0..<10, 0..<10]])
        #expect(tiers(skip: 30, limit: 10) == [[0..<10], [10..<20], [20..<40, 10..<20]])
        #expect(tiers(skip: 15, limit: 10) == [[0..<10], [10..<20, 5..<10], [20..<40, 0..<5]])
        #expect(tiers(skip: 10_000, limit: 1).count == 15)
        #expect(tiers(skip: 7, limit: 0) == [[]])
    }
}
