import Glibc
import NexaStorage
import NexaSystem
import NexaTestKit
import Synchronization
import Testing

private final class Owners: Sendable {
    let held = Mutex<Set<UInt64>>([])
    let violationCount = Atomic<Int>(0)

    func hold(_ keys: Set<UInt64>) {
        if !held.withLock({ exchange(&$0, with: $0.union(keys)).isDisjoint(with: keys) }) {
            violationCount.add(1, ordering: .relaxed)
        }
        sched_yield()
        held.withLock { $0.subtract(keys) }
    }
}

@Suite struct KeyLatchesTests {
    @Test func aLargeBatchHoldsOnlyItsOwnKeys() {
        let latches = KeyLatches()
        // Four keys in every stripe.
        latches.withLatches(Array(1...4_096)) {
            #expect((1...4_096).allSatisfy { latches.withLatchIfSoon($0) { true } == nil })
            #expect((4_097...8_192).allSatisfy { latches.withLatchIfSoon($0) { true } == true })
            #expect(latches.withLatchesIfSoon([5_000, 7]) { true } == nil)
            #expect(latches.withLatches([5_000, 6_000]) { true })
            #expect(latches.withLatches(Array(4_097...8_192)) { true })
        }
        #expect(latches.withLatchIfSoon(7) { true } == true)
        latches.withAllLatches { #expect(latches.withLatchIfSoon(1 << 40) { true } == nil) }
    }

    @Test func sectionsOfEverySizeExcludeEachOther() {
        let (latches, owners, seed) = (KeyLatches(), Owners(), SeededGenerator.seed(default: 56))
        // 300 keys in three stripes.
        let all = (0..<300).map { UInt64($0 / 3 * KeyLatches.stripeCount + $0 % 3) }
        let threads = (0..<4).map { number in
            NexaThread(name: "latcher") {
                var generator = SeededGenerator(seed: seed &+ UInt64(number))
                for _ in 0..<1_500 {
                    let keys = (0..<[1, 1, 5, 20, 60][generator.below(5)]).map { _ in all[generator.below(all.count)] }
                    switch (generator.below(20), keys.count) {
                    case (0, _): latches.withAllLatches { owners.hold(Set(all)) }
                    case (1..<5, 1): latches.withLatchIfSoon(keys[0]) { owners.hold(Set(keys)) }
                    case (1..<5, _): latches.withLatchesIfSoon(keys) { owners.hold(Set(keys)) }
                    case (_, 1): latches.withLatch(keys[0]) { owners.hold(Set(keys)) }
                    default: latches.withLatches(keys) { owners.hold(Set(keys)) }
                    }
                }
            }
        }
        for thread in threads { thread.join() }
        #expect(owners.violationCount.load(ordering: .relaxed) == 0)
    }
}
