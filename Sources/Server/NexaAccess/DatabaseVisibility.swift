import NexaDocuments
import NexaWire

/// The databases and collections whose names a client may learn, with those of their indexes.
/// Every response that covers more than one collection is filtered by it.
package enum DatabaseVisibility: Sendable {
    case all
    case only(Grants)

    package static var nothing: DatabaseVisibility { .only(Grants()) }

    /// `user` is nil before login. `grants` are its own, if they are at hand.
    package init(_ user: User?, isUnlimited: Bool, grants: Grants? = nil) {
        let grants: Grants? = if isUnlimited { nil } else if let user { grants ?? Grants(of: user) } else { Grants() }
        self = grants.map { .only($0) } ?? .all
    }

    package func shows(_ database: String) -> Bool { shows(in: .anyCollection(of: database)) }
    package func shows(_ name: CollectionName) -> Bool { shows(in: .collection(name.database, name.collection)) }
    package func showsAll(of database: String) -> Bool { shows(in: .database(database)) }

    private func shows(in scope: Scope) -> Bool {
        guard case .only(let grants) = self else { return true }
        return grants.allow(.read, in: scope)
    }
}
