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
}
