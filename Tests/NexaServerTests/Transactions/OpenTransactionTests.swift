import NexaCommands
import NexaDocumentModel
import NexaDocuments
import NexaServer
import NexaTransactions
import NexaWire
import Testing

@Suite struct OpenTransactionTests {
    @Test func anAbortDuringTheCommitHasNoEffect() async throws {
        try await LoopbackNode.withNode { node in
            let (store, manager) = (node.context.store, node.context.transactions)
            let open = try OpenTransaction(
                #require(Transaction(store, atLeast: 0, readByteCountMax: 1 << 20)), id: 1, leadership: nil, retry: RetryToken(),
                claimed: [], deadline: .max, manager, store.memory, didEnd: {})
            try open.committing { _ in open.abort(DocumentError(.cancelled, "The client has disconnected")) }
            #expect([manager.count(of: .committed), manager.count(of: .aborted), manager.openCount] == [1, 0, 0])
        }
    }
}
