// Binds a data directory to the node that last ran on it, as Kafka's directory id does (KIP-853).
// Votes and acknowledgements are promises of one directory. A copy may lack the later ones, and a
// node under another name never made them.

import NexaSystem
import NexaWire

package struct DirectoryOwner: Hashable, Sendable {
    package var name: String
    /// The advertised address.
    package var address: String
    /// The `members` setting; empty if it named no other node.
    package var members: [Member]
    /// The identity of the file that holds this record. Copying a file does not preserve it.
    package var file: FileIdentity

    package init(_ setup: NodeSetup, file: FileIdentity) {
        name = setup.name
        address = setup.address
        members = setup.configuredPeers
        self.file = file
    }

    package var value: MessagePackValue {
        .fields([
            ("name", .string(name)), ("address", .string(address)), ("members", .array(members.map(\.value))),
            ("inode", .number(file.inode)), ("birth_ns", .number(file.birthNanoseconds)),
        ])
    }

    package init(decoding payload: UnsafeRawBufferPointer) throws(MessageError) {
        let fields = try ControlFields(payload)
        name = try fields.text("name", byteCountMax: 4096)
        address = try fields.text("address", byteCountMax: 4096)
        members = try fields.members()
        file = FileIdentity(inode: try fields.uint("inode"), birthNanoseconds: try fields.uint("birth_ns"))
    }
}

extension FileIdentity {
    /// A kernel or a sandbox may withhold the creation time.
    package func isSameFile(as other: FileIdentity) -> Bool {
        inode == other.inode && (birthNanoseconds == other.birthNanoseconds || min(birthNanoseconds, other.birthNanoseconds) == 0)
    }
}

extension NodeSetup {
    /// The `members` setting; empty if it names no other node.
    var configuredPeers: [Member] { configuration.members.count > 1 ? configuration.members : [] }
}
