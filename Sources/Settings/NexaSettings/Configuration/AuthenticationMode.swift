/// Whether a node asks its clients to log in.
package enum AuthenticationMode: String, CaseIterable, Sendable {
    /// As soon as there is a user.
    case auto
    /// Always: before the first user is created no client can log in.
    case on
    /// Clients may log in, and then have the rights of their role. The others may do everything.
    case transitional
    /// Never.
    case off
}
