import NexaBlockingClient
import NexaWire

/// Where an import has written. A resumed run skips the records before its position, and the node
/// skips the batches whose `op_id` it remembers, so both must still be in the collection.
struct ImportTarget: Equatable, Sendable {
    /// The ids of the node and its cluster. Empty if they are unknown.
    var serverIDs: [String] = []
    /// The `_id` of one of the first documents that were written.
    var sampleID: DocumentKey?
    /// The result of `IDMatching.storedTypes` before the first write, so that a resumed run does
    /// not match records to the import's own documents.
    var idTypes: IDTypes?

    static func serverIDs(_ connection: FailoverConnection) throws(ClientError) -> [String] {
        let info: MessagePackValue = try connection.usable().serverInfo
        guard let node = info["node_id"]?.stringValue else { return [] }
        if info["role_in_cluster"]?.stringValue ?? "single" == "single" { return [node] }
        // A node that has not joined its cluster yet reports zeros.
        guard let cluster = (try? connection.request(.status))?.payload["replication"]?["cluster_id"]?.stringValue,
            cluster.contains(where: { $0 != "0" })
        else { return [] }
        return [node, cluster]
    }

    /// Why the collection cannot hold the `written` documents of the import; nil if it can.
    func objection(_ plan: ImportPlan, written: UInt64, _ connection: FailoverConnection) throws(ClientError) -> String? {
        guard written > 0 || sampleID != nil else { return nil }
        let current: [String] = try Self.serverIDs(connection)
        if !serverIDs.isEmpty && !current.isEmpty && Set(current).isDisjoint(with: serverIDs) {
            return "the earlier run wrote to another node or cluster"
        }
        guard let loss = try loss(plan, written, connection, concern: "local") else { return nil }
        guard try connection.owner(of: plan.database).usable().isClustered else { return loss }
        // A follower may lag behind.
        return try self.loss(plan, written, connection, concern: "linearizable")
    }

    private func loss(
        _ plan: ImportPlan, _ written: UInt64, _ connection: FailoverConnection, concern: String
    ) throws(ClientError) -> String? {
        func read(_ type: MessageType, _ fields: [MessagePackValue.Entry]) throws(ClientError) -> MessagePackValue? {
            let common: [MessagePackValue.Entry] = [
                .init("database", .string(plan.database)), .init("collection", .string(plan.collection)),
                .init("read_concern", .string(concern)), .init("wait_ms", .int(5_000)),
            ]
            do throws(ClientError) {
                return try connection.request(type, .map(common + fields)).payload
            } catch {
                if ["NO_SUCH_COLLECTION", "NO_SUCH_DATABASE", "NOT_FOUND"].contains(error.code) { return nil }
                throw error
            }
        }
        let count: Int64 = try read(.count, [])?["count"]?.intValue ?? 0
        // In the other modes, all records may have the same id.
        if count < (plan.mode == .insert ? written : min(written, 1)) {
            return "the import has written \(written) documents, but the collection has \(count)"
        }
        guard let sampleID, try read(.read, [.init("key", sampleID.value)])?["document"]?.mapValue == nil else { return nil }
        return
            "the document '\(printable(sampleID.description, characterCountMax: 60))' that the import has written is not in the collection"
    }
}
