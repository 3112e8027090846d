// The manifest repeats the catalog's cluster version. An older release reads the manifest first, and
// so refuses the store as too new instead of reporting its catalog as damaged.

import NexaSystem
import Synchronization

extension Engine {
    /// Has the next edit of the manifest record `version`, at the latest that of `close`. Does not block.
    package func noteClusterVersion(_ version: ClusterVersion) {
        clusterVersionNumber.max(version.rawValue, ordering: .releasing)
    }

    /// Records `version` in the manifest now, unless that is done.
    package func persistClusterVersion(_ version: ClusterVersion) throws(StorageError) {
        noteClusterVersion(version)
        guard editing.withLock({ unrecordedClusterVersion }) != nil else { return }
        try publish(VersionEdit()) { $0 }
    }

    /// Under `editing`. Release 1.1.0 does not know the field, so its own version is not recorded.
    var unrecordedClusterVersion: ClusterVersion? {
        let noted = ClusterVersion(atMost: clusterVersionNumber.load(ordering: .acquiring))
        return noted > (manifest.state.clusterVersion ?? .release11) ? noted : nil
    }
}
