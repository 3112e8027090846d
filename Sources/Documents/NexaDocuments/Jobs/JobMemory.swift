import NexaDocumentModel

/// The work memory of a background job that runs in steps and shares its thread with other jobs.
///
/// It never blocks: the thread's other jobs may hold the memory that this one needs, and have to
/// keep running to release it. A job that waits holds no grant. Confined to one thread.
package final class JobMemory {
    package let context: WorkContext
    private var reservation: MemoryReservation
    private var isQueued: Bool = false

    package init(_ accountant: MemoryAccountant, for subject: StaticString) {
        context = WorkContext(accountant, .restartable)
        reservation = MemoryReservation(context, for: subject)
    }

    deinit { release() }

    /// The job is in the accountant's queue, and its steps do nothing.
    package var isWaiting: Bool { isQueued && context.memoryByteCount == 0 }

    /// Sets the reservation to `byteCount`, at most to what one request may require. False: the job
    /// is queued, has to free what it holds, and calls again once it no longer `isWaiting`.
    package func reserve(_ byteCount: Int) throws(DocumentError) -> Bool {
        if isWaiting { return false }
        leaveQueue()
        let total: Int = min(byteCount, context.accountant.policy.requestByteCountMax & ~0xFFFF)
        do throws(DocumentError) {
            try reservation.grow(to: total)
            reservation.shrink(to: total)
            // The grant that was waited for can be twice what is needed.
            context.finish()
            try context.settle()
            return true
        } catch {
            guard error.deferral == .wait else { throw error }
            reservation.shrink()
            isQueued = true
            context.wait(client: 0) {}
            return false
        }
    }

    package func shrink(to byteCount: Int) {
        reservation.shrink(to: byteCount)
        context.finish()
    }

    package func release() {
        leaveQueue()
        shrink(to: 0)
    }

    private func leaveQueue() {
        if isQueued { context.endWait() }
        isQueued = false
    }
}
