import NexaCommands
import NexaDocumentModel
import NexaDocuments
import NexaResources
import NexaWire

/// One turn of a `CatchUp` in the work pool, with its waits for work memory.
struct CatchUpJob: Sendable {
    let catchUp: CatchUp
    let start: StreamPosition
    let verifies: Bool
    let pool: WorkPool<Executor>
    /// Gets the claim for the events, or else the buffer space for lack of which they were dropped.
    let finish: @Sendable (BufferClaim?, _ missing: Int?) -> Void

    /// Returns false if the pool's queue is full. A continuation must not be lost to that.
    func submit(claim: BufferClaim?, isContinued: Bool = false) -> Bool {
        pool.submit(of: catchUp.database, isContinued: isContinued) { executor in
            catchUp.run(from: start, verifies: verifies)
            let (context, byteCount): (WorkContext, Int) = (catchUp.context, catchUp.output.byteCount)
            if context.mustWait, byteCount == 0 {
                // The holders of work memory may be waiting for this buffer space.
                claim?.release()
                return context.wait(database: catchUp.database, client: UInt64(UInt(bitPattern: ObjectIdentifier(catchUp)))) {
                    _ = submit(claim: nil, isContinued: true)
                }
            }
            var claim: BufferClaim? = claim
            if ChangeSubscription.cover(byteCount, of: catchUp.database, by: &claim, in: executor.buffers) {
                return finish(claim, nil)
            }
            catchUp.output.removeAll(keepingCapacity: false)
            finish(nil, byteCount)
        }
    }
}
