/// Decides whether a change of an account would keep one member of the cluster from logging in to
/// another. Such a change cannot be undone, because the cluster then has no leader. Pure.

import NexaDocuments
import NexaSettings

package enum Lockout {
    package enum Change {
        case add(password: [UInt8], role: Role, isFirst: Bool)
        case alter(password: [UInt8]?, role: Role?)
        case remove

        package var isAddition: Bool { if case .add = self { true } else { false } }
    }

    /// The cause and the remedy; nil if the change of the user `name` is safe.
    package static func reason(_ change: Change, of name: String, members: [MemberAccess]) -> String? {
        let users: [MemberAccess] = members.filter { $0.user == name }
        // With `auth = off` the password of an existing user is still checked, but not its role.
        let checksRoles: Bool = members.contains { $0.authentication != .off }
        let rotation: String = "Create another user with the role replication and restart the nodes with it first"
        func cannotReplicate(_ role: Role?) -> Bool { checksRoles && !users.isEmpty && role?.isForTenants == true }
        switch change {
        case .remove:
            guard checksRoles, !users.isEmpty else { return nil }
            return "Cannot delete '\(name)': it is the replication-user of \(list(users)). \(rotation)"
        case .alter(let password, let role):
            if cannotReplicate(role) {
                return "Cannot change the role of '\(name)': it is the replication-user of \(list(users)). \(rotation)"
            }
            let stale: [MemberAccess] = users.filter { password != nil && !$0.usesCertificate && $0.password != password }
            guard !stale.isEmpty else { return nil }
            return "Cannot change the password of '\(name)': it is the replication-user of \(list(stale)). \(rotation)"
        case .add(let password, let role, let isFirst):
            if cannotReplicate(role) {
                return "Cannot create '\(name)' with the role \(role.rawValue): it is the replication-user of \(list(users)). "
                    + "Give it the role replication"
            }
            let other: [MemberAccess] = users.filter { !$0.usesCertificate && $0.password != nil && $0.password != password }
            if !other.isEmpty {
                return "Cannot create '\(name)' with this password: it is the replication-user of \(list(other)) with another "
                    + "one. Use the password in replication-password-file, which must be the same on these nodes"
            }
            return isFirst ? firstUser(name, members) : nil
        }
    }

    /// From the first user on, a node with `auth = auto` admits only that user and its own credentials.
    private static func firstUser(_ name: String, _ members: [MemberAccess]) -> String? {
        let excluded: [MemberAccess] = members.filter { member in
            member.user != name
                && members.contains { $0.name != member.name && $0.authentication == .auto && !$0.hasCredentials(of: member) }
        }
        guard !excluded.isEmpty else { return nil }
        let bare: [MemberAccess] = members.filter { $0.user == nil }
        let cause: String =
            bare.isEmpty ? "their replication credentials differ" : "replication-user is not set on \(list(bare))"
        return "Cannot create the first user: the nodes could not log in to each other, because \(cause). "
            + "First restart them one by one with the same replication-user and replication-password-file"
    }

    private static func list(_ members: [MemberAccess]) -> String { members.map(\.name).sorted().joined(separator: ", ") }
}
