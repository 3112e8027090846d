import NexaDocumentModel

/// Lets the node refuse a write that an older member of its cluster would misread.
package final class FormatGate: Sendable {
    /// Set at most once, before the first request.
    nonisolated(unsafe) package var check: @Sendable () throws(DocumentError) -> Void = { () throws(DocumentError) in }
}
