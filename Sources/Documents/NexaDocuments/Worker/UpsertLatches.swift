import NexaDocumentModel
import NexaStorage
import NexaSystem
import Synchronization

/// Makes sure that of two upserts with equivalent filters that find nothing, one creates the document and the other one finds it.
///
/// An upsert that has found nothing at position S takes the latch of its filter (`UpsertSeed.hash`). If another one has created a document under this
/// latch after S, the collection is searched again. Else there is none, and the new document commits before the latch is
/// released. Filters that share a latch only cause a needless search. Taken after the latches of operations, before key latches
/// and the catalog's lock.
package final class UpsertLatches: Sendable {
    private let latches = KeyLatches()
    /// The position of the last document that an upsert has created under each latch. Documents from before the start of the
    /// node, and those of another leader, lie below the position of any search: 0 is right for them.
    private let positions: [Position] = (0..<KeyLatches.stripeCount).map { _ in Position() }

    private final class Position: Sendable {
        let lsn = Atomic<LSN>(0)
    }

    /// Runs `make`, which answers the position of the new document. Nil, without running it, if an upsert has created a document
    /// that the search at `searched` may have missed.
    package func make(
        _ hash: UInt64, searched: LSN, _ make: () throws(DocumentError) -> LSN?
    ) throws(DocumentError) -> LSN? {
        let stripe: Int = KeyLatches.stripe(of: hash)
        return try latches.withLatch(UInt64(stripe)) { () throws(DocumentError) in
            let position = positions[stripe]
            guard position.lsn.load(ordering: .relaxed) <= searched else { return nil }
            let lsn = try make()
            if let lsn { position.lsn.max(lsn, ordering: .relaxed) }
            return lsn
        }
    }

    /// Runs the commit of a transaction whose upserts have inserted under these stripes, so that
    /// concurrent upserts search again. The transaction's own searches are validated as reads.
    func committing(
        _ stripes: Set<Int>, _ options: WriteOptions, _ commit: () throws(DocumentError) -> CommitOutcome
    ) throws(DocumentError) -> CommitOutcome {
        if stripes.isEmpty { return try commit() }
        guard options.mayBlock else { throw .mustOffload }
        return try latches.withLatches(stripes.map(UInt64.init)) { () throws(DocumentError) in
            let outcome: CommitOutcome = try commit()
            if case .committed(let lsn, _) = outcome {
                for stripe in stripes { positions[stripe].lsn.max(lsn, ordering: .relaxed) }
            }
            return outcome
        }
    }
}
