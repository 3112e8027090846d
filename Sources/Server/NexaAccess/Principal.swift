/// The user that a connection has logged in as: the account as it was then, and whether it used a password or a key.
///
/// Sessions are compared with the present accounts whenever these have changed. The log-in ends with the account, or when its
/// password or key is changed; a new role holds from the next request on.

import NexaDocuments
import NexaWire

package final class Principal: Sendable {
    package let user: User
    private let usesKey: Bool

    package init(_ user: User, usesKey: Bool) {
        self.user = user
        self.usesKey = usesKey
    }

    /// A member that presented this node's own replication credentials, for which there is no
    /// account. Its empty hash matches no account, so the log-in ends when one is created.
    package static func member(_ name: String) -> Principal {
        Principal(User(name: name, role: .replication, passwordHash: "", createdAt: 0), usesKey: false)
    }

    /// The same log-in with the account as it is now; nil when it does not hold any more.
    package func renewed(in users: UserTable) -> Principal? {
        if user.passwordHash.isEmpty { return users[user.name] == nil ? self : nil }
        guard let now = users[user.name], now.createdAt == user.createdAt else { return nil }
        let isSame = usesKey ? now.apiKey?.hash == user.apiKey?.hash : now.passwordHash == user.passwordHash
        return isSame ? Principal(now, usesKey: usesKey) : nil
    }

    /// The same log-in after this user itself has taken another password.
    package func takingPassword(_ passwordHash: String) -> Principal {
        var changed = user
        changed.passwordHash = passwordHash
        return Principal(changed, usesKey: usesKey)
    }
}

/// The credentials in a CONNECT.
package enum Credentials: Sendable {
    case password(user: String, [UInt8])
    case apiKey(String)

    /// For whom a failed log-in counts, besides the address: the user, or the beginning of the key, as LIST_USERS shows it. Empty
    /// for a text that cannot be a key: it may be a password, and the log names what this answers.
    package var claimedUser: String {
        switch self {
        case .password(let user, _): user
        case .apiKey(let text): APIKey(parsing: text)?.prefix ?? ""
        }
    }
}
