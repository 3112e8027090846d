import NexaAccess
import NexaDocuments
import NexaTelemetry
import NexaWire

extension NodeContext {
    /// Begins the profile of a request. `shape` is that of `parts`.
    package func makeProfile(
        _ type: MessageType, arrival: UInt64, collectionID: UInt32, _ session: Session, _ parts: QueryParts? = nil,
        _ shape: NormalizedQuery? = nil
    ) -> RequestProfile {
        let profile = RequestProfile(type, arrival: arrival)
        if collectionID != 0, let collection = store.catalog.view.collection(id: collectionID) {
            (profile.database, profile.collection) = (collection.database, collection.name)
        }
        profile.user = session.principal?.user.name
        (profile.shape, profile.trace) = (shape?.text, parts?.trace)
        if profiler.keepsValues { profile.values = parts?.valuesText }
        return profile
    }
}
