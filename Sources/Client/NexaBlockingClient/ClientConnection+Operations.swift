import NexaWire

/// The response to COMPACT.
package struct CompactionProgress: Sendable {
    package let id: UInt64
    package let isRunning: Bool
    /// Neither running nor done: cancelled.
    package let isDone: Bool
    package let doneByteCount: UInt64
    package let totalByteCount: UInt64
    /// All tables of the node, and its log.
    package let tableByteCount: UInt64
    package let logByteCount: UInt64

    fileprivate init(_ response: MessagePackValue) {
        func number(_ name: String) -> UInt64 { UInt64(clamping: response[name]?.intValue ?? 0) }
        (isRunning, isDone) = (response["state"]?.stringValue == "running", response["state"]?.stringValue == "done")
        (id, tableByteCount, logByteCount) = (number("operation"), number("table_bytes"), number("log_bytes"))
        (doneByteCount, totalByteCount) = (number("done_bytes"), number("total_bytes"))
    }
}

/// The running operations of the connected node. They exist only there, so these requests never fail over.
extension ClientConnection {
    /// The response to LIST_OPERATIONS.
    package func listOperations() throws(ClientError) -> MessagePackValue { try request(.listOperations).payload }

    /// False if the node has no such operation.
    package func killOperation(_ id: UInt64) throws(ClientError) -> Bool {
        try request(.killOperation, ["operation": .uint(id)]).payload["killed"]?.boolValue == true
    }

    /// The response to SLOW_QUERIES.
    package func slowQueries(limit: Int) throws(ClientError) -> MessagePackValue {
        try request(.slowQueries, ["limit": .int(Int64(limit))]).payload
    }

    /// The response to COLLECTION_LOAD.
    package func collectionLoad() throws(ClientError) -> MessagePackValue { try request(.collectionLoad).payload }

    /// Joins a compaction of the same scope that is already running.
    package func startCompaction(database: String?, collection: String?) throws(ClientError) -> CompactionProgress {
        var entries: [MessagePackValue.Entry] = []
        if let database { entries.append(.init("database", .string(database))) }
        if let collection { entries.append(.init("collection", .string(collection))) }
        return CompactionProgress(try request(.compact, .map(entries)).payload)
    }

    /// Throws the error of a compaction that has failed.
    package func compactionProgress(_ id: UInt64) throws(ClientError) -> CompactionProgress {
        CompactionProgress(try request(.compact, ["operation": .uint(id)]).payload)
    }
}
