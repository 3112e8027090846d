import NexaDocumentModel
import NexaDocuments
import NexaTestKit
import NexaWire
import Testing

struct SpillSharingTests {
    private let test: TestStore
    private let accountant: MemoryAccountant

    init() throws {
        test = try TestStore()
        accountant = MemoryAccountant(
            test.engine, policy: GrantPolicy(capacity: 128 << 20, spillerCountMax: 2), temporaryByteCountMax: 100)
    }

    private func request(in database: String) -> WorkContext {
        let context = WorkContext(accountant, .restartable)
        context.database = database
        return context
    }

    /// It has a spill slot, or waits for one.
    private func spiller(in database: String) -> WorkContext {
        let context: WorkContext = request(in: database)
        do throws(DocumentError) { try context.beginSpill() } catch { context.wait(database: database, client: 1) {} }
        return context
    }

    @Test func aDatabaseWithoutASpillSlotPassesTheBacklogOfAnother() {
        let requests: [WorkContext] = ["a", "a", "a", "b", "b", "c"].map(spiller)
        #expect(requests.map(\.mustWait) == [false, false, true, false, true, true])
        requests[0].finish()
        #expect(requests.map(\.mustWait) == [false, false, true, false, true, false])
        for context in requests { context.endWait() }
    }

    @Test func aDatabaseBelowItsShareTakesSpaceFromTheLargestRequestOfTheOneAbove() throws {
        let (small, large, other) = (request(in: "a"), request(in: "a"), request(in: "b"))
        try small.reserveTemporary(30)
        try large.reserveTemporary(70)
        #expect(throws: DocumentError.self) { try small.reserveTemporary(1) }
        #expect(!large.isCancelled)
        try other.reserveTemporary(10)
        try other.reserveTemporary(10)
        #expect(!small.isCancelled && large.isCancelled && large.cancellationError.code == .overloaded)
        large.releaseTemporary(70)
        #expect(accountant.temporarySpace.byteCountsByDatabase == ["a": 30, "b": 20])
    }

    @Test func aDatabaseThatHasItsShareTakesNothing() throws {
        let (first, second) = (request(in: "a"), request(in: "b"))
        try first.reserveTemporary(55)
        try second.reserveTemporary(45)
        #expect(throws: DocumentError.self) { try second.reserveTemporary(6) }
        #expect(!first.isCancelled)
    }

    @Test func onAFullDiskTheFilesOfARevokedRequestAreSpentOnce() throws {
        let (slow, other, space) = (request(in: "a"), request(in: "b"), accountant.temporarySpace)
        try slow.reserveTemporary(30)
        for _ in 0..<3 {
            #expect(space.admitsOnDisk(10, for: other, hasRoom: false))
            try other.reserveTemporary(10)
        }
        #expect(slow.isCancelled)
        #expect(!space.admitsOnDisk(10, for: other, hasRoom: false))
        #expect(space.admitsOnDisk(10, for: other, hasRoom: true))
    }

    @Test func theWorkOfTheNodeIsNeverRevoked() throws {
        let (job, other) = (request(in: ""), request(in: "b"))
        try job.reserveTemporary(100)
        #expect(throws: DocumentError.self) { try other.reserveTemporary(1) }
        #expect(!job.isCancelled)
    }
}
