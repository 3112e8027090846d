import NexaDocumentModel
import NexaStorage
import NexaSystem

extension Catalog {
    /// Ends the consumers of a database that loses its name. They cannot follow a rename: a stream
    /// follows a name, and their unread events have the old one. Under `changes`.
    func endConsumers(of name: String, in batch: WriteBatch) throws(DocumentError) {
        // Below 2.0 a tenure cannot be stored. A stream's `DatabaseTenancy` still guards the events.
        guard (try? clusterVersion.require(.release20, for: "")) != nil else { return }
        let (lsn, now): (LSN, Int64) = (engine.newestLSN, clock.microseconds())
        let consumers: [Consumer] = try ConsumerTable(self).all(in: name, at: lsn).filter { $0.name != Consumer.moveName }
        if !consumers.isEmpty { ConsumerTable.noteRoster(after: lsn, in: batch) }
        for var consumer in consumers {
            guard consumer.tenure == .current else {
                ConsumerTable.delete(consumer.name, in: name, after: lsn, in: batch)
                continue
            }
            (consumer.tenure, consumer.updatedAt) = (.ended, now)
            ConsumerTable.put(consumer, in: batch)
        }
    }
}
