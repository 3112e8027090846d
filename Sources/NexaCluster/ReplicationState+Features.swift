import NexaDocumentModel
import NexaReplication
import NexaWire

extension ReplicationState {
    /// Throws UNSUPPORTED while a follower is connected that lacks one of `ReplicationFeature.formats`.
    /// The versions of other members are unknown, and a member that is down must not block writes.
    package func requireFeature(_ feature: String, for action: String) throws(DocumentError) {
        guard let old = status?.peers.first(where: { !$0.features.contains(feature) }) else { return }
        throw DocumentError(
            .unsupported, "\(action) needs a newer version on the node '\(old.name)': upgrade it first",
            details: [.init("node", .string(old.name))])
    }
}
