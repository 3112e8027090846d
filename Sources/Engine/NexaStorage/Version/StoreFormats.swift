import NexaTable
import NexaWAL

/// Versions of the files of a store, as this program writes them. docs/reference/formats describes them.
package enum StoreFormats {
    /// Log segments and manifests share a header.
    package static let log = LogFileHeader.version
    package static let table = TableFooter.version
}
