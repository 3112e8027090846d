// A `StoredTopology` in a `ChecksummedFile` with the magic "NXTOPOL\n". A damaged file counts as
// absent, and is written again when the node next follows or leads.

import NexaReplication
import NexaSystem
import NexaWire

package enum TopologyFile {
    static let name = "topology"
    private static let file = ChecksummedFile(magic: "NXTOPOL\n")

    package static func load(directory: String, fileSystem: any FileSystem) -> StoredTopology? {
        let path = Path.join(directory, name)
        let bytes = IOErrorLog.attempt("reading the topology") { () throws(StorageError) in
            try fileSystem.exists(path) ? try fileSystem.readAll(path, byteCountMax: 64 << 10) : []
        }
        return bytes?.withUnsafeBytes { file.payload(of: $0).flatMap { try? StoredTopology(decoding: $0) } }
    }

    /// One caller at a time.
    package static func store(_ topology: StoredTopology, directory: String, fileSystem: any FileSystem) throws(StorageError) {
        try fileSystem.replace(Path.join(directory, name), with: file.encode { topology.value.encode(into: $0) })
    }
}
