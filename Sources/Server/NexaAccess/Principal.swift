/// The user that a connection has logged in as: the account as it was then, and its proof.
///
/// Sessions are compared with the present accounts whenever these have changed. The login ends with
/// the account, when its password or key is changed, or when its key or certificate expires. A new
/// role holds from the next request on.

import NexaDocuments
import NexaTLS
import NexaWire

package final class Principal: Sendable {
    package enum Proof: Sendable {
        case password
        case key(hash: [UInt8])
        case certificate(CertifiedUser)
    }

    package let user: User
    /// Nil if its role applies to all databases.
    package let grants: Grants?
    let proof: Proof

    package init(_ user: User, by proof: Proof) { (self.user, grants, self.proof) = (user, Grants(of: user), proof) }

    /// A member that presented this node's own replication credentials, for which there is no
    /// account. Its empty hash matches no account, so the log-in ends when one is created.
    package static func member(_ name: String, by proof: Proof) -> Principal {
        Principal(User(name: name, role: .replication, passwordHash: "", createdAt: 0), by: proof)
    }

    /// The same log-in with the account as it is now; nil when it does not hold any more.
    package func renewed(in users: UserTable, at time: Int64) -> Principal? {
        if case .certificate(let certified) = proof, certified.hasExpired(at: time) { return nil }
        if user.passwordHash.isEmpty { return users[user.name] == nil ? self : nil }
        guard let now = users[user.name], now.createdAt == user.createdAt else { return nil }
        let holds: Bool =
            switch proof {
            case .password: now.passwordHash == user.passwordHash
            case .key(let hash): now.hasKey(hash: hash, at: time)
            case .certificate: true
            }
        return holds ? Principal(now, by: proof) : nil
    }

    /// Whether the proof expires. Such a login must not set a password, which would outlive it.
    package var isTemporary: Bool {
        switch proof {
        case .password: false
        case .key(let hash): user.keys.contains { $0.hash == hash && $0.expiresAt != nil }
        case .certificate: true
        }
    }

    /// The same log-in after this user itself has taken another password.
    package func takingPassword(_ passwordHash: String) -> Principal {
        var changed = user
        changed.passwordHash = passwordHash
        return Principal(changed, by: proof)
    }
}

/// The credentials in a CONNECT.
package enum Credentials: Sendable {
    case password(user: String, [UInt8])
    case apiKey(String)
    case certificate(CertifiedUser)

    package var method: String {
        switch self {
        case .password: "password"
        case .apiKey: "api_key"
        case .certificate: "certificate"
        }
    }

    /// For whom a failed log-in counts, besides the address: the user, or the beginning of the key, as LIST_USERS shows it. Empty
    /// for a text that cannot be a key: it may be a password, and the log names what this answers.
    package var claimedUser: String {
        switch self {
        case .password(let user, _): user
        case .certificate(let certified): certified.name
        case .apiKey(let text): APIKey(parsing: text)?.prefix ?? ""
        }
    }
}
