// What an executor contributes to the load counters, the slow-query log and traces.

import NexaDocuments
import NexaProfiling
import NexaWire

extension Executor {
    /// Counts a completed request for its collection.
    @inline(__always)
    package func countLoad(_ type: MessageType, of collectionID: UInt32) {
        switch type {
        case .read, .multiRead: load.add(1, to: .reads, of: collectionID)
        case .create, .update, .delete, .batchWrite, .updateByFilter, .deleteByFilter, .importToon:
            load.add(1, to: .writes, of: collectionID)
        case .query, .count, .distinct, .aggregate, .explain, .vectorSearch, .textSearch, .hybridSearch, .queryToon, .exportToon:
            load.add(1, to: .queries, of: collectionID)
        default: break
        }
    }

    /// Whether the request just executed has a `traceparent`.
    @inline(__always)
    package var hasTraceParent: Bool { fields.has(.traceparent) }

    /// Of the request just executed, while its payload is alive.
    package var queryParts: QueryParts { QueryParts(fields) }
}

extension NodeContext {
    /// Begins the profile of a request. `shape` is that of `parts`.
    package func makeProfile(
        _ type: MessageType, arrival: UInt64, collectionID: UInt32, _ session: Session, _ parts: QueryParts? = nil,
        _ shape: NormalizedQuery? = nil
    ) -> RequestProfile {
        let profile: RequestProfile = RequestProfile(type, arrival: arrival)
        if collectionID != 0, let collection = store.catalog.view.collection(id: collectionID) {
            (profile.database, profile.collection) = (collection.database, collection.name)
        }
        profile.user = session.principal?.user.name
        (profile.shape, profile.trace) = (shape?.text, parts?.trace)
        if profiler.keepsValues { profile.values = parts?.valuesText }
        return profile
    }
}
