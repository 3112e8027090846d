/// Checks the storage of the data directory: the kind of file system, its free space, and how long a sync takes.

package struct FileSystemFacts: Sendable {
    /// `f_type` of statfs(2).
    package var magic: UInt64
    package var isReadOnly: Bool
    package var freeByteCount: UInt64
    package var byteCount: UInt64

    package init(magic: UInt64, isReadOnly: Bool, freeByteCount: UInt64, byteCount: UInt64) {
        self.magic = magic
        self.isReadOnly = isReadOnly
        self.freeByteCount = freeByteCount
        self.byteCount = byteCount
    }
}

package enum FileSystemCheck {
    /// Below this, flushes and compactions may find no room.
    private static let freeByteCountMin: UInt64 = 2 << 30

    /// - Parameter directory: the data directory.
    package static func finding(_ facts: FileSystemFacts, directory: String) -> Finding {
        let name = "file system"
        let (kind, kindName) = kinds[facts.magic] ?? (.other, "an unknown type")
        let found =
            "\(directory) is on \(kindName), \(Text.bytes(facts.freeByteCount)) of \(Text.bytes(facts.byteCount)) free"
        let move = "choose another data-dir, on a local disk with ext4 or XFS"
        if facts.isReadOnly { return .problem(name, found + ", mounted read-only", do: "mount it writable, or \(move)") }
        switch kind {
        case .memory: return .problem(name, found + ": it is in memory, so a reboot loses the data", do: move)
        case .network:
            return .remark(
                name, found + ": each write waits for the network, and file locks may not exclude a second node", do: move)
        case .layered: return .remark(name, found + ": it is deleted with its container", do: "mount a volume at \(directory)")
        case .other: return .remark(name, found, do: "the node is tested on ext4; \(move)")
        case .disk where facts.freeByteCount < freeByteCountMin:
            return .remark(
                name, found,
                do: "free disk space: compactions need temporary space, and a node with a full disk refuses writes")
        case .disk: return .good(name, found)
        }
    }

    private enum Kind { case disk, memory, network, layered, other }

    /// By the magic numbers of statfs(2).
    private static let kinds: [UInt64: (Kind, String)] = [
        0xEF53: (.disk, "ext4"), 0x5846_5342: (.disk, "XFS"), 0x9123_683E: (.disk, "Btrfs"), 0x2FC1_2FC1: (.disk, "ZFS"),
        0xF2F5_2010: (.disk, "F2FS"), 0x0102_1994: (.memory, "tmpfs"), 0x8584_58F6: (.memory, "ramfs"),
        0x794C_7630: (.layered, "the upper layer of an overlay"), 0x6969: (.network, "NFS"), 0xFF53_4D42: (.network, "CIFS"),
        0xFE53_4D42: (.network, "SMB"), 0x0102_1997: (.network, "9P"), 0x6573_5546: (.other, "FUSE"),
    ]
}

package enum SyncCheck {
    /// No disk can store data in less time.
    private static let plausibleMin = 0.000_005
    private static let slowMedian = 0.005
    /// A third of the time without a message from the leader after which followers start an election.
    private static let slowest = 0.5

    /// - Parameter seconds: how long each `fdatasync` of 4 KiB took.
    package static func finding(seconds: [Double]) -> Finding {
        let (name, sorted) = ("sync", seconds.sorted())
        guard let worst = sorted.last else {
            return .remark(name, "not measured: could not write a test file", do: "run this as the user who runs the node")
        }
        let median = sorted[sorted.count / 2]
        let found = "\(sorted.count) syncs, median \(Text.time(median)), maximum \(Text.time(worst))"
        if median < plausibleMin {
            return .remark(
                name, "\(found): too fast for a disk, so a power failure may lose acknowledged writes",
                do: "configure the disk, or the hypervisor, to honour flushes")
        }
        if median > slowMedian || worst > slowest {
            return .remark(
                name, "\(found): each commit waits for a sync, which concurrent commits share",
                do:
                    "use a dedicated SSD with power-loss protection; durability = os acknowledges before the sync"
            )
        }
        return .good(name, found)
    }
}
