import NexaSystem

/// Saves the state of an import, for the reader and the senders. Without a file it saves nothing.
///
/// Invariant: its lock guards the state and the file, and is taken before that of the exchange.
final class ImportCheckpoint: @unchecked Sendable {
    private let lock: NexaLock = NexaLock()
    private let file: StateFile?
    private let exchange: ImportExchange
    private var state: ImportState

    init(_ state: ImportState, _ file: StateFile?, _ exchange: ImportExchange) {
        self.state = state
        self.file = file
        self.exchange = exchange
    }

    func save() throws(TransferError) { try lock.withLock { () throws(TransferError) in try write() } }

    /// Makes the node's reasons for rejecting records durable, before a channel passes these records.
    /// Senders that wait here share one write.
    func save(refusals: [RefusedRun]) throws(TransferError) {
        guard file != nil, let first: RefusedRun = refusals.first else { return }
        exchange.note(refusals: refusals)
        try lock.withLock { () throws(TransferError) in
            if !state.refusals.contains(first) { try write() }
        }
    }

    /// See `ImportTarget.idTypes`.
    var idTypes: IDTypes? { lock.withLock { state.target.idTypes } }

    /// Returns the types that the first sender has found, which was before any wrote.
    func agree(on idTypes: IDTypes) throws(TransferError) -> IDTypes {
        try lock.withLock { () throws(TransferError) in
            if let first = state.target.idTypes { return first }
            state.target.idTypes = idTypes
            do throws(TransferError) { try write() } catch {
                state.target.idTypes = nil
                throw error
            }
            return idTypes
        }
    }

    private func write() throws(TransferError) {
        guard let file else { return }
        var next: ImportState = state
        try exchange.update(&next)
        try file.write(next)
        state = next
    }
}
