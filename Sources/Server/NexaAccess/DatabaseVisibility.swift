import NexaDocuments

/// The databases whose names a client may learn, with those of their collections and indexes.
/// Every response that covers the whole node is filtered by it.
package enum DatabaseVisibility: Sendable {
    case all
    case only([String: Role])

    /// `user` is nil before login.
    package init(_ user: User?, isUnlimited: Bool) {
        self = isUnlimited || user?.databases.isEmpty == true ? .all : .only(user?.databases ?? [:])
    }

    package func shows(_ database: String) -> Bool {
        guard case .only(let grants) = self else { return true }
        return grants[database] != nil
    }
}
