/// Options for the requests of the NEXA protocol.
package struct NexaRequestOptions: Sendable {
    package var database = "default"
    package var collection = "bench"
    /// The handle from BIND; nil: requests are maps with named fields.
    var handle: UInt64?
    /// Sent with every write; nil: the server's default applies.
    package var durability: String?
    /// The number of nodes that must have a write before the server responds; nil: the server's default applies.
    package var writeConcern: Int?
    var batchCount = 1_000
    /// Creates and batches contain an `op_id` made from the first id that they write.
    package var namesOperations = false

    package init() {}
}
