import CSupport
import Glibc

/// Shows whether an input is still the one that an earlier run has read: by its size, its modification time and a hash of its
/// beginning. For a pipe there is only the hash.
package struct InputIdentity: Equatable, Sendable {
    /// The number of bytes that are hashed, or all if the input is shorter.
    static let prefixByteCountMax = 64 << 10

    package var byteCount: UInt64?
    package var modifiedNanoseconds: Int64?
    package var prefixByteCount: Int
    package var prefixHash: UInt64

    /// `file`: the status of a regular file, otherwise nil. `beginning`: the first bytes of the input.
    init(_ file: stat?, beginning: UnsafeRawBufferPointer) {
        let prefix = UnsafeRawBufferPointer(rebasing: beginning.prefix(Self.prefixByteCountMax))
        prefixByteCount = prefix.count
        prefixHash = nexa_xxh3(prefix.baseAddress, prefix.count, 0)
        guard let file else { return }
        byteCount = UInt64(file.st_size)
        modifiedNanoseconds = Int64(file.st_mtim.tv_sec) * 1_000_000_000 + Int64(file.st_mtim.tv_nsec)
    }

    package init(byteCount: UInt64?, modifiedNanoseconds: Int64?, prefixByteCount: Int, prefixHash: UInt64) {
        self.byteCount = byteCount
        self.modifiedNanoseconds = modifiedNanoseconds
        self.prefixByteCount = prefixByteCount
        self.prefixHash = prefixHash
    }

    /// The difference to the input of an earlier run, for the user; nil if there is none.
    func difference(from earlier: InputIdentity) -> String? {
        if byteCount != earlier.byteCount { return "its size differs" }
        if prefixByteCount != earlier.prefixByteCount || prefixHash != earlier.prefixHash { return "its beginning differs" }
        if modifiedNanoseconds != earlier.modifiedNanoseconds { return "it has been modified" }
        return nil
    }
}
