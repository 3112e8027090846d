/// What a user may do, from its account. `NexaAccess/Authorization.swift` says what each request needs.
package enum Role: String, CaseIterable, Sendable {
    /// Everything, users and databases included.
    case admin
    /// Reads and changes documents, collections and indexes.
    case write
    /// Reads and changes documents, and creates a collection by writing to it. Release 1.0 lacks it.
    case writeData = "write_data"
    /// Reads documents and what exists.
    case read
    /// Another node: it follows, votes and leads, and reads no document through a client's requests.
    case replication

    /// Whether it can be granted for a database or collection, and its users can have limits.
    package var isForTenants: Bool { self == .read || self == .writeData || self == .write }

    /// Whether it permits all that `other` permits with the documents of a database.
    package func covers(_ other: Role) -> Bool { rank >= other.rank }

    private var rank: Int {
        switch self {
        case .replication: 0
        case .read: 1
        case .writeData: 2
        case .write: 3
        case .admin: 4
        }
    }
}
