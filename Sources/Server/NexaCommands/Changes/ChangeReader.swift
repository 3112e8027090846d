import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWAL

/// Decodes the WAL once for all subscriptions. `@unchecked Sendable`: one thread at a time has it.
final class ChangeReader: @unchecked Sendable {
    struct Result {
        var end: ChangePosition
        /// False: some changes up to `end` were not passed on.
        var isComplete = true
        var error: StorageError?
    }

    private static let turnNanoseconds: UInt64 = 5_000_000

    private let log: ChangeLog
    private var tail: LogTail?

    init(_ log: ChangeLog) { self.log = log }

    func close() { tail = nil }

    /// Passes on the changes of whole records, until `body` has returned false or the turn is over.
    /// Records before `first` are not read.
    func read(from first: LSN, through last: LSN, _ body: (Change, ChangePosition) -> Bool) -> Result {
        var failure: StorageError?
        do throws(StorageError) {
            guard first <= last else {
                tail = nil
                return Result(end: try log.readPosition(at: last))
            }
            if let end = try decode(from: first, through: last, body) { return Result(end: end) }
        } catch .wouldBlock {
            // The subscriptions wait for work memory themselves.
        } catch {
            failure = error
        }
        tail = nil
        return Result(end: log.position(at: last), isComplete: first > last, error: failure)
    }

    /// Nil if a record is gone or is no batch.
    private func decode(from first: LSN, through last: LSN, _ body: (Change, ChangePosition) -> Bool) throws(StorageError)
        -> ChangePosition?
    {
        let tail: LogTail = self.tail.flatMap { $0.nextLSN <= first ? $0 : nil } ?? log.engine.tail(from: first)
        self.tail = tail
        try tail.skip(to: first)
        var memory = MemoryReservation(WorkContext(log.store.memory, .restartable), for: "The change stream")
        var decoder = ChangeDecoder(
            ChangeFilter(), from: ChangePosition(LogPosition(epoch: 0, lsn: first - 1)), spaces: log.spaces)
        let (expander, deadline) = (PayloadExpander(), MonotonicClock.nanoseconds() &+ Self.turnNanoseconds)
        var (hasRoom, progress) = (true, ChangeDecoder.Progress.done)
        repeat {
            let isThere: Bool = try tail.readRecord(expander, &memory) { record throws(StorageError) in
                progress = try decoder.decode(record, searches: true) { change, position in
                    hasRoom = body(change, position)
                    return true
                }
                return true
            }
            guard isThere, progress == .done else { return nil }
        } while hasRoom && decoder.nextLSN <= last && MonotonicClock.nanoseconds() < deadline
        return decoder.position
    }
}
