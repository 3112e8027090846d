/// A short read costs less than the hop to the work pool, so an event loop tries it first.

import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaTelemetry
import NexaWire

extension RequestHandler {
    /// Throws `mustOffload` on an event loop that has other requests to serve.
    func requireSpareTime(_ call: Call) throws(DocumentError) {
        if !mayBlock, call.transaction != nil || !executor.takeSpareTime() { throw .mustOffload }
    }

    /// Returns the work in the pool. An event loop completes it in one or two slices of
    /// `nanoseconds`, or throws `mustOffload`.
    func start(
        _ operation: any LongOperation, _ read: some TriedRead, nanoseconds: UInt64 = 1_000_000, _ call: Call,
        _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        let work = LongWork(operation)
        if mayBlock { return .work(work) }
        defer { executor.trialPage.removeAll(keepingCapacity: executor.trialPage.capacityByteCount <= RowStream.chunkByteCount) }
        guard let scan = read.triedScan, try scan.isShort() else { throw .mustOffload }
        var slice = OperationSlice(executor: executor, call: call, session: session, output: output, nanoseconds: nanoseconds)
        var step = try work.step(&slice)
        // The pool would start from the beginning.
        if step == .paused, scan.isHalfDone { step = try work.step(&slice) }
        guard case .responded(let lsn, _) = step else { throw .mustOffload }
        executor.releaseAfterResponse(read)
        scan.noteUse()
        executor.load.add(UInt64(scan.scannedCount), to: .documentsExamined, of: executor.collectionID)
        executor.load.add(UInt64(scan.entryCount), to: .keysExamined, of: executor.collectionID)
        return .responded(hold: lsn, commitCount: 0)
    }
}
