import NexaBlockingClient
import NexaWire

/// What an import knows of its collection. A resumed run skips the records that earlier runs have
/// written, so these must not have been deleted, which no channel would show.
struct ImportTarget: Equatable, Sendable {
    /// The `_id` of one of the first documents that were written.
    var sampleID: DocumentKey?
    /// The result of `IDMatching.storedTypes` before the first write, so that a resumed run does
    /// not match records to the import's own documents.
    var idTypes: IDTypes?

    /// Why the collection cannot hold the `written` documents of the import; nil if it can.
    func objection(_ plan: ImportPlan, written: UInt64, _ connection: FailoverConnection) throws(ClientError) -> String? {
        guard written > 0 || sampleID != nil else { return nil }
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
                let reply: Reply = try connection.request(type, .map(common + fields))
                return reply.type == .notFound ? .none : .some(reply.payload)
            } catch {
                if ["NO_SUCH_COLLECTION", "NO_SUCH_DATABASE"].contains(error.code) { return .none }
                throw error
            }
        }
        let count: Int64 = try read(.count, [])?["count"]?.intValue ?? 0
        // In the other modes, all records may have the same id.
        if count < (plan.mode == .insert ? written : min(written, 1)) {
            return "the import has written \(written) documents, but the collection has \(count)"
        }
        guard let sampleID, try read(.read, [.init("key", sampleID.value)])?.mapValue == nil else { return nil }
        return
            "the document '\(printable(sampleID.description, characterCountMax: 60))' that the import has written is not in the collection"
    }
}
