import NexaTestKit
import Testing

@Suite struct CutoverTests {
    @Test func hasNeverTwoOwnersAndNeverNoneForGood() {
        let (first, count) = (SeededGenerator.seed(default: 1), TestScale.count(100_000, small: 500))
        var moveCount = 0
        for seed in first..<first + UInt64(count) {
            let simulation = CutoverSimulation(seed: seed)
            #expect(simulation.violation == nil, "seed \(seed)")
            if simulation.violation != nil { return }
            moveCount += simulation.moveCount
        }
        #expect(moveCount > count)
    }

    @Test(arguments: CutoverSimulation.Bug.allCases) func noticesPlantedBug(_ bug: CutoverSimulation.Bug) {
        #expect((1...3_000).contains { CutoverSimulation(seed: $0, bug: bug).violation != nil })
    }

    @Test func anOperatorWhoFollowsTheManualRecoversFromLostAndRestoredClusters() {
        let (first, count) = (SeededGenerator.seed(default: 1), TestScale.count(20_000, small: 500))
        var reinstatementCount = 0
        for seed in first..<first + UInt64(count) {
            let simulation = CutoverSimulation(seed: seed, operator: CutoverOperator())
            #expect(simulation.violation == nil, "seed \(seed)")
            if simulation.violation != nil { return }
            reinstatementCount += simulation.reinstatementCount
        }
        #expect(reinstatementCount > count / 8)
    }

    @Test(arguments: CutoverOperator.Bug.allCases) func noticesPlantedBugInRecovery(_ bug: CutoverOperator.Bug) {
        #expect((1...3_000).contains { CutoverSimulation(seed: $0, operator: CutoverOperator(bug: bug)).violation != nil })
    }
}
