/// When the slow readers of one database have to give way to another database.

import NexaDocumentModel
import NexaDocuments
import NexaResources

extension NodeContext {
    /// Whether responses of `database`, which hold work memory until they get buffers, wait for its
    /// own readers while another database waits for work memory.
    package func backlogHoldsWorkMemory(of database: String) -> Bool {
        store.memory.isWanted(outside: database) && buffers.isBacklogged(database)
    }

    /// Whether another database waits for the readers of `database`: for their buffers, or for the
    /// work memory of the responses behind them.
    package func readersAreInTheWay(of database: String) -> Bool {
        buffers.isTight && (buffers.keepsOthersWaiting(database) || backlogHoldsWorkMemory(of: database))
    }
}
