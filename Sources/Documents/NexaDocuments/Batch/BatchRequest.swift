import NexaDocumentModel
import NexaStorage
import NexaWire

/// The parameters of a BATCH_WRITE. The bytes are those of the request, already validated as MessagePack.
package struct BatchRequest {
    package enum Items {
        /// A list of documents, each to be created.
        case documents(UnsafeRawBufferPointer)
        /// A list of maps `{op: "create" | "put" | "update" | "delete", collection?, data | key | updates ...}`.
        case operations(UnsafeRawBufferPointer)

        var bytes: UnsafeRawBufferPointer {
            switch self {
            case .documents(let bytes), .operations(let bytes): bytes
            }
        }
    }

    /// The most items of one batch.
    package static let itemCountMax = 100_000

    package var items: Items
    /// The database of all items. `collection` is for documents, and for operations that name none of their own.
    package var database: UnsafeRawBufferPointer
    package var collection: Collection?
    /// If one item fails, nothing is written.
    package var isAtomic = true
    /// Not atomic only: stop at the first item that fails.
    package var isOrdered = true
    /// The `upsert` of the operations that have none of their own.
    package var upserts: Bool?
    package var options = WriteOptions()
    /// Whether operations may have `stored`.
    package var takesStored: Bool = false
    /// The items are not part of the payload but were made for this request, so they count as its memory.
    package var ownsItems: Bool = false
    /// The `op_id` of the batch, if it may be sent again.
    package var operation: OperationID?
    /// Set for a batch of an ingest channel.
    var channel: ChannelCommit?

    package init(items: Items, database: UnsafeRawBufferPointer, collection: Collection?) {
        self.items = items
        self.database = database
        self.collection = collection
    }

    /// See `Collection.nameHash`; without a collection that of the database.
    var nameHash: UInt64 { collection?.nameHash ?? Collection.nameHash(database: databaseName, name: "") }

    var databaseName: String { database.isEmpty ? CatalogView.defaultDatabase : database.text }
}
