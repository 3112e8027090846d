/// A refused text query, index definition or document. The caller chooses the error code.
package struct TextError: Error, Sendable, Equatable {
    /// Names the cause and the limit, if one was exceeded.
    package let message: String

    package init(_ message: String) { self.message = message }
}
