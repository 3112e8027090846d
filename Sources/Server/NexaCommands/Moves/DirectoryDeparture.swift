import Logging
import NexaDocumentModel
import NexaDocuments

/// Carries out `leave-directory` whenever this node leads. A member that still has the setting
/// `directory` joins again when it leads, so the job never ends.
final class DirectoryDeparture: Job {
    let priority = JobPriority.foreground
    private let host: JobHost

    init(_ host: JobHost) { self.host = host }

    func step() throws(DocumentError) -> JobStep {
        guard host.isLeader(), let joined = host.store.catalog.view.directoryMembership else { return .idle }
        try host.store.catalog.setDirectoryMembership(nil)
        host.logger.notice("the cluster has left its directory", metadata: ["directory": "\(joined.address)"])
        return .idle
    }
}
