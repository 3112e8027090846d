// The members of the cluster, once they were changed while it ran: they replace the setting. Written like `coordination`, as a
// whole under a new name, synced and renamed. A damaged file is refused: a node that counts the wrong members could help to elect
// two leaders.
//
// A MEMBERS message in a `ChecksummedFile` with the magic "NXMEMBR\n".

import NexaReplication
import NexaSystem
import NexaWire

package enum MembersFile {
    static let name = "members"
    private static let file = ChecksummedFile(magic: "NXMEMBR\n")
    private static let byteCountMax = 64 << 10

    /// The members kept in `directory`; nil when they are what the setting says.
    package static func load(directory: String, fileSystem: any FileSystem) throws(StorageError) -> ClusterConfiguration? {
        let path = Path.join(directory, name)
        guard try fileSystem.exists(path) else { return nil }
        let bytes = try fileSystem.readAll(path, byteCountMax: byteCountMax)
        guard let notice = bytes.withUnsafeBytes({ decode($0) }) else {
            throw .corruption(
                Corruption(
                    file: path, offset: 0, reason: "it is not a list of members",
                    remedy:
                        "Copy the file from another node of the cluster, or remove the data directory and let the node rejoin"
                ))
        }
        return notice.configuration
    }

    /// Returns when they survive a power cut. One caller at a time.
    package static func store(_ notice: MembersNotice, directory: String, fileSystem: any FileSystem) throws(StorageError) {
        try fileSystem.replace(Path.join(directory, name), with: encode(notice))
    }

    package static func encode(_ notice: MembersNotice) -> [UInt8] { file.encode(ReplicationMessage.members(notice).encode) }

    /// Nil when the bytes are not a whole list. Pure and total.
    package static func decode(_ bytes: UnsafeRawBufferPointer) -> MembersNotice? {
        guard let payload = file.payload(of: bytes),
            case .members(let notice)? = try? ReplicationMessage(.members, decoding: payload)
        else { return nil }
        return notice
    }
}
