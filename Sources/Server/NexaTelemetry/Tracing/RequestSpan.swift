import NIOCore

/// A finished request, as an event loop reports it. It has no value of a document or a filter.
package struct RequestSpan: Sendable {
    /// Nil starts a trace.
    package var parent: TraceContext?
    /// By `MonotonicClock`. The phases follow each other in the order below.
    package var startNanoseconds: UInt64
    package var queueNanoseconds: UInt64 = 0
    package var executeNanoseconds: UInt64 = 0
    package var diskNanoseconds: UInt64 = 0
    package var replicationNanoseconds: UInt64 = 0
    /// The request type, such as `QUERY`.
    package var operation: String
    package var database: String? = nil
    package var collection: String? = nil
    /// Formatted by the exporter, which keeps that cost off the event loop.
    package var client: SocketAddress? = nil
    package var user: String? = nil
    package var plan: String? = nil
    /// The query text with `?` for each value.
    package var shape: String? = nil
    package var documentsExamined: Int? = nil
    package var documentsReturned: Int? = nil
    /// The code of an error response, such as `TIMEOUT`.
    package var errorCode: String? = nil

    package init(parent: TraceContext?, startNanoseconds: UInt64, operation: String) {
        self.parent = parent
        self.startNanoseconds = startNanoseconds
        self.operation = operation
    }
}
