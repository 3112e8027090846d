import NexaSystem

/// The names under which `backup restore --into` fills collections.
package enum RestoreStaging {
    /// Followed by two digests, joined by `_`.
    package static let prefix: String = "nexadb_restoring_"

    /// Other names with the prefix are those of users' collections.
    package static func isName(_ name: String) -> Bool {
        guard name.hasPrefix(prefix) else { return false }
        let digests: [Substring] = name.dropFirst(prefix.count).split(separator: "_", omittingEmptySubsequences: false)
        return digests.count == 2 && digests.allSatisfy { Hex.value($0) != nil }
    }
}
