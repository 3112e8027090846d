// Holds back the writes of a database that outruns its move. They wait without a thread, before they
// have changed anything.

import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaWire

extension Executor {
    /// What a write costs the target besides its bytes.
    private static let requestByteCount: Int = 128
    /// What a slice of a long write counts as. The mover corrects the rate by what it observes.
    private static let sliceByteCount: Int = 64 << 10
    private static let retryNanoseconds: UInt64 = 100_000_000
    private static let waitNanosecondsMax: UInt64 = 15_000_000_000

    func throttle(_ call: inout Call, byteCount: Int, in database: String) throws(DocumentError) {
        let now: UInt64 = MonotonicClock.nanoseconds()
        guard let (event, end) = takeTurn(call, byteCount: byteCount + Self.requestByteCount, in: database, at: now) else {
            return
        }
        let since: UInt64 = call.wait.since == 0 ? now : call.wait.since
        guard try end < min(since + Self.waitNanosecondsMax, fields.deadline(of: call, policy) ?? .max) else {
            throw DocumentError(
                .overloaded, "The writes of database '\(database)' are throttled until its move has caught up",
                details: [.init("retryable", .bool(true))])
        }
        throw call.waiting(for: event, until: end)
    }

    /// For a step of a long write, which is not admitted again.
    @inline(never)
    func throttleSlice(_ call: inout Call) throws(DocumentError) {
        guard let database = task?.database,
            let (event, end) = takeTurn(call, byteCount: Self.sliceByteCount, in: database, at: MonotonicClock.nanoseconds())
        else { return }
        throw call.waiting(for: event, until: end)
    }

    /// Nil if the write may go on. One that was delayed has had its turn, and an abort ends the
    /// throttle at once.
    private func takeTurn(_ call: Call, byteCount: Int, in database: String, at now: UInt64) -> (RequestWait.Event, UInt64)? {
        guard !call.wait.isDelayed, catalog.view.placement(of: database)?.phase == .moving else { return nil }
        return switch catalog.throttles.takeTurn(in: database, byteCount: byteCount, at: now) {
        case .now: nil
        case .at(let turn): (.time, turn)
        // At random, so that the same writes do not always come first.
        case .notYet: (.retry, now + .random(in: Self.retryNanoseconds / 2...Self.retryNanoseconds))
        }
    }
}
