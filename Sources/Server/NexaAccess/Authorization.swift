/// Who may do what: one pure function over the role, the request and what it concerns.
///
/// What every request needs stands in the table of message types, what every operation of a batch needs in `BatchElement.need`.
/// docs/operating/security.md shows the table to users, and a test walks all of it.

import NexaDocuments
import NexaWire

package typealias Need = MessageRow.Need

/// What an operation in a BATCH_WRITE does. Each is allowed or not as the request of that name would be.
package enum BatchElement: CaseIterable, Sendable {
    case create, put, update, delete

    package var need: Need {
        switch self {
        case .create: MessageType.create.need
        case .put: MessageType.update.need
        case .update: MessageType.update.need
        case .delete: MessageType.delete.need
        }
    }
}

/// What a request concerns.
package enum Scope: Equatable, Sendable {
    /// The node: nothing of one database.
    case node
    /// A whole database.
    case database(String)
    case collection(_ database: String, String)
    /// The request is filtered, or authorizes its collections one by one.
    case anyCollection(of: String)

    package var database: String? {
        switch self {
        case .node: nil
        case .database(let name), .collection(let name, _), .anyCollection(let name): name
        }
    }
}

package enum Authorization {
    package enum Decision: Equatable, Sendable {
        case allowed
        /// Log in first.
        case unauthenticated
        /// With the sentence of the FORBIDDEN answer.
        case forbidden(String)
    }

    /// - Parameters:
    ///   - principal: nil before login. Not its `User`, which each request would copy.
    ///   - need: of the request, as it turned out when its fields were read.
    package static func decide(_ principal: Principal?, _ type: MessageType, needs need: Need, in scope: Scope) -> Decision {
        if need == .nothing { return .allowed }
        guard let principal else { return .unauthenticated }
        var user: User { principal.user }
        if need == .never || need == .login { return .allowed }
        guard user.role.meets(need) else {
            return .forbidden(
                "Permission denied: \(type.name) needs the role \(need.roles), and '\(user.name)' has \(user.role.rawValue)")
        }
        guard principal.grants?.allow(need, in: scope) == false else { return .allowed }
        let collection: String =
            if case .collection(_, let name) = scope { " for the collection '\(name.prefix(120))'" } else { "" }
        return .forbidden(
            "Permission denied: '\(user.name)' has no \(need.roles) permission in database '\(scope.database ?? "")'" + collection
        )
    }
}

extension Role {
    func meets(_ need: Need) -> Bool {
        switch need {
        case .nothing, .login, .never: true
        case .read: self != .replication
        case .writeData: self == .writeData || self == .write || self == .admin
        case .write: self == .write || self == .admin
        case .admin: self == .admin
        case .replication: self == .replication || self == .admin
        }
    }
}

extension Need {
    fileprivate var roles: String {
        switch self {
        case .nothing, .login, .never: "none"
        case .read: "read"
        case .writeData: "write or write_data"
        case .write: "write"
        case .admin: "admin"
        case .replication: "replication"
        }
    }
}
