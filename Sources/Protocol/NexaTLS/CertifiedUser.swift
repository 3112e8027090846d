/// The user that a client's verified certificate names.
package struct CertifiedUser: Hashable, Sendable {
    package let name: String
    /// The earliest expiry in the certificate's chain, in seconds since 1970.
    package let notAfter: Int64

    /// `now` is in microseconds since 1970.
    package func hasExpired(at now: Int64) -> Bool { now / 1_000_000 >= notAfter }
}
