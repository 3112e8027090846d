/// Why TLS cannot be used or has ended, as a sentence that names the file or the cause.
package struct TLSFailure: Error, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }

    /// The reason why a handshake or a connection ended, for a log line; nil if the error is not one of TLS.
    package static func reason(of error: any Error) -> String? { (error as? TLSFailure)?.description }
}
