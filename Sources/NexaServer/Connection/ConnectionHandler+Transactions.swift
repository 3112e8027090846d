/// Runs the requests of each transaction in order without blocking the connection: while one is
/// offloaded, the later ones of its transaction queue behind it. A stream stops doing so with its
/// first chunk, because it has its snapshot by then.

import NexaCommands
import NexaTransactions

extension ConnectionHandler {
    /// Called before `task` is appended to `tasks`.
    func assignTransaction(_ task: PoolTask, isParsed: Bool) {
        guard let table = session.transactions else { return }
        if isParsed {
            task.transactionNumber = loop.executor.transactionNumber
        } else if !table.isEmpty {
            // A large request may belong to any of them.
            (task.mayBeInTransaction, task.holdsConnection) = (true, true)
        }
    }

    /// Called when a task is added or ends, or becomes a stream.
    func noteOffloaded(_ task: PoolTask) {
        guard task.transactionNumber != nil else { return }
        session.transactions?.setOffloaded(tasks.compactMap { $0.isStream ? nil : $0.transactionNumber })
    }

    func waitsForItsTransaction(_ task: PoolTask) -> Bool {
        guard task.transactionNumber != nil || task.mayBeInTransaction else { return false }
        return tasks.prefix { $0 !== task }.contains { earlier in
            !earlier.isStream && earlier.transactionNumber != nil
                && (task.mayBeInTransaction || earlier.transactionNumber == task.transactionNumber)
        }
    }
}
