/// The ingest channels of `nexadb import` and of a restore, which last only as long as their load.
///
/// Whoever may write to such a channel may drop it. A tool that is killed and never run again leaves
/// its channels behind, so the node keeps only the most recently written ones.
package enum ToolChannel {
    package static let prefix: String = "nexadb_tool."
    /// In one collection. An import has at most 64.
    package static let countMax: Int = 1_000

    package static func isName(_ name: some Sequence<UInt8>) -> Bool { name.starts(with: prefix.utf8) }
}
