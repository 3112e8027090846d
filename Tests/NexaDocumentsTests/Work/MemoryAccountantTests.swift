import NexaDocumentModel
import NexaDocuments
import NexaTestKit
import NexaWire
import Synchronization
import Testing

struct MemoryAccountantTests {
    private let mib = 1 << 20
    private let test: TestStore
    private let accountant: MemoryAccountant

    init() throws {
        test = try TestStore()
        accountant = MemoryAccountant(test.engine, policy: GrantPolicy(capacity: 128 << 20))
    }

    /// A reservation that can be kept in an array.
    private final class Holder {
        var reservation: MemoryReservation

        init(_ accountant: MemoryAccountant, _ mode: WorkContext.Mode = .restartable) {
            reservation = MemoryReservation(WorkContext(accountant, mode), for: "The test")
        }

        var context: WorkContext { reservation.context }
        func tryGrow(to byteCount: Int) -> Bool { reservation.tryGrow(to: byteCount) }

        /// The error, if any.
        func grow(to byteCount: Int) -> DocumentError? {
            do throws(DocumentError) { try reservation.grow(to: byteCount) } catch { return error }
            return nil
        }
    }

    private var granted: Int { accountant.counters.load.grantedByteCount }

    @Test func smallWorkNeedsNoGrantUntilItPauses() throws {
        let holder = Holder(accountant)
        #expect(holder.grow(to: mib) == nil)
        #expect(granted == 0)
        try holder.context.settle()
        #expect(granted == mib)
        holder.reservation.shrink()
        holder.context.finish()
        #expect(granted == 0)
    }

    @Test func pressureCausesSpillsThenWaitsThenErrors() {
        let (first, second, stream) = (Holder(accountant), Holder(accountant), Holder(accountant, .committed))
        #expect(first.grow(to: 90 * mib) == nil)
        #expect(!second.tryGrow(to: 10 * mib))
        #expect(second.grow(to: 20 * mib) == nil)
        #expect(second.grow(to: 23 * mib)?.deferral == .wait)
        #expect(second.context.wantedByteCount == 46 * mib)
        #expect(stream.grow(to: 18 * mib) == nil)
        #expect(stream.grow(to: 19 * mib)?.code == .overloaded)
        let error = first.grow(to: 97 * mib)
        #expect(error?.code == .resultTooLarge)
        #expect(error?.message == "The test needs more than the 96 MiB of work memory that one request may use (memory)")
    }

    @Test func aRequestThatHasSpilledSurvivesASmallShortage() throws {
        let (hog, spiller) = (Holder(accountant), Holder(accountant))
        #expect(hog.grow(to: 92 * mib) == nil)
        #expect(spiller.grow(to: 20 * mib) == nil)
        try spiller.context.reserveTemporary(mib)
        #expect(hog.grow(to: 93 * mib)?.deferral == .wait)
        #expect(spiller.grow(to: 25 * mib)?.deferral == .wait)
        accountant.setOverLimit(true)
        #expect(spiller.grow(to: 21 * mib)?.deferral == .wait)
        accountant.setOverLimit(false)
        for total in 21...28 { #expect(spiller.grow(to: total * mib) == nil) }
        #expect(spiller.grow(to: 29 * mib)?.deferral == .wait)
        #expect(Holder(accountant, .committed).grow(to: 8 * mib) == nil)
    }

    @Test func theHoldersOfSpillSlotsGetTheWeightOfTheWaiters() throws {
        let accountant = MemoryAccountant(test.engine, policy: GrantPolicy(capacity: 128 * mib, spillerCountMax: 2))
        let contexts = (0..<6).map { _ in WorkContext(accountant, .restartable) }
        for context in contexts[..<2] { try context.beginSpill() }
        for context in contexts[2...] {
            #expect(throws: DocumentError.self) { try context.beginSpill() }
            context.wait(client: 1) {}
        }
        #expect(contexts.map(\.weight) == [3, 3, 1, 1, 1, 1])
        for context in contexts[2...] { context.endWait() }
        #expect(contexts[0].weight == 1)
    }

    @Test func aProcessOverItsLimitGrantsHalfButLetsOneRequestRun() {
        accountant.setOverLimit(true)
        let (first, second) = (Holder(accountant), Holder(accountant))
        #expect(first.grow(to: 80 * mib) == nil)
        #expect(second.grow(to: 10 * mib)?.deferral == .wait)
        second.context.wait(client: 1) {}
        #expect(accountant.isContended)
        accountant.setOverLimit(false)
        #expect(second.context.endWait())
    }

    @Test func aPointRequestLeavesItsThreadForMoreThanTheAllowance() {
        let holder = Holder(accountant, .inline)
        #expect(holder.grow(to: 2 * mib) == nil)
        #expect(holder.grow(to: 3 * mib)?.deferral == .offload)
        #expect(granted == 0)
    }

    @Test func clientsTakeTurnsAndSmallRequestsPass() {
        let hog = Holder(accountant)
        #expect(hog.grow(to: 96 * mib) == nil)
        let order = Mutex<[Int]>([])
        let waiters = [1, 1, 1, 2].enumerated().map { (number, client) in
            let holder = Holder(accountant)
            #expect(holder.grow(to: 40 * mib)?.deferral == .wait)
            holder.context.wait(client: UInt64(client)) { order.withLock { $0.append(number) } }
            return holder
        }
        #expect(accountant.isContended)
        #expect(Holder(accountant).grow(to: 3 * mib) == nil)
        #expect(Holder(accountant).grow(to: 5 * mib)?.deferral == .wait)
        hog.reservation.shrink()
        for number in [0, 3, 1, 2] {
            #expect(order.withLock { $0.last } == number)
            #expect(waiters[number].context.endWait())
            #expect(waiters[number].grow(to: 80 * mib) == nil)
            waiters[number].reservation.shrink()
            waiters[number].context.finish()
        }
        #expect(granted == 0)
        #expect(!accountant.isContended)
    }

    @Test func aRequestThatStopsWaitingUnblocksTheNext() {
        let (hog, large, smaller) = (Holder(accountant), Holder(accountant), Holder(accountant))
        #expect(hog.grow(to: 90 * mib) == nil)
        #expect(large.grow(to: 40 * mib)?.deferral == .wait)
        large.context.wait(client: 1) {}
        #expect(smaller.grow(to: 5 * mib)?.deferral == .wait)
        smaller.context.wait(client: 2) {}
        #expect(granted == 90 * mib)
        #expect(!large.context.endWait())
        #expect(smaller.context.endWait())
        #expect(granted == 100 * mib)
    }

    @Test(arguments: 0..<8) func grantsNeverExceedTheCapacityAndAllComeBack(seed: UInt64) {
        var state = seed &* 0x9E37_79B9_7F4A_7C15 &+ 1
        func random(_ count: Int) -> Int {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return Int(state >> 33) % count
        }
        var holders = (0..<12).map { _ in Holder(accountant) }
        for _ in 0..<2_000 {
            let (index, size) = (random(holders.count), random(1 << (16 + random(12))))
            switch random(4) {
            case 0: _ = holders[index].tryGrow(to: size)
            case 1: _ = holders[index].grow(to: size)
            case 2: holders[index].reservation.shrink(to: size)
            default: holders[index] = Holder(accountant, random(3) == 0 ? .committed : .restartable)
            }
            #expect(granted <= 128 * mib)
            #expect(granted == holders.reduce(0) { $0 + $1.context.memoryByteCount })
            #expect(holders.allSatisfy { $0.reservation.byteCount <= max($0.context.memoryByteCount, 2 * mib) })
        }
        holders = []
        #expect(granted == 0)
    }
}
