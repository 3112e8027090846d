/// A change of user accounts, sent to a node as a message or applied directly to the catalog of a stopped node.

import NexaAccess
import NexaBlockingClient
import NexaDocumentModel
import NexaDocuments
import NexaWire

enum AccountChange {
    case add(name: String, password: String, role: Role, databases: [String: Role], keyLifetime: Int64?)
    case remove(name: String)
    case setPassword(name: String, password: String)
    /// `databases` nil: the grants stay; empty: the role applies to all databases.
    case setRole(name: String, role: Role, databases: [String: Role]?)
    /// In seconds.
    case newKey(name: String, lifetime: Int64?, overlap: Int64?)
    case detachUser(name: String)
    case detachCluster(address: String)

    struct Outcome {
        var message: String
        var apiKey: String?
    }

    func send(to node: NodeOptions) throws -> Outcome {
        let connection = try node.connectForAccounts()
        let answer = try connection.request(type, payload).payload
        return Outcome(message: answer["message"]?.stringValue ?? "done", apiKey: answer["api_key"]?.stringValue)
    }

    private var type: MessageType {
        switch self {
        case .add: .createUser
        case .remove: .deleteUser
        case .setPassword: .changePassword
        case .setRole, .newKey: .alterUser
        case .detachUser, .detachCluster: .detachAccounts
        }
    }

    private var payload: MessagePackValue {
        func map(_ databases: [String: Role]) -> MessagePackValue {
            .map(databases.map { .init($0.key, .string($0.value.rawValue)) })
        }
        func adding(_ seconds: KeyValuePairs<String, Int64?>, to request: MessagePackValue) -> MessagePackValue {
            .map((request.mapValue ?? []) + seconds.compactMap { name, value in value.map { .init(name, .int($0)) } })
        }
        return switch self {
        case .add(let name, let password, let role, let databases, let lifetime):
            adding(
                ["api_key_ttl_s": lifetime],
                to: [
                    "username": .string(name), "password": .string(password), "role": .string(role.rawValue),
                    "databases": databases.isEmpty ? .null : map(databases),
                ])
        case .remove(let name), .detachUser(let name): ["username": .string(name)]
        case .detachCluster(let address): ["cluster": .string(address)]
        case .setPassword(let name, let password): ["username": .string(name), "new_password": .string(password)]
        case .setRole(let name, let role, let databases) where databases?.isEmpty == true:
            ["username": .string(name), "role": .string(role.rawValue), "all_databases": true]
        case .setRole(let name, let role, let databases):
            ["username": .string(name), "role": .string(role.rawValue), "databases": databases.map(map) ?? MessagePackValue.null]
        case .newKey(let name, let lifetime, let overlap):
            adding(
                ["api_key_ttl_s": lifetime, "api_key_overlap_s": overlap], to: ["username": .string(name), "new_api_key": true])
        }
    }

    func apply(to catalog: Catalog) throws(DocumentError) -> Outcome {
        switch self {
        case .add(let name, let password, let role, let databases, let lifetime):
            let (key, now) = (APIKey(), WallClock.system.microseconds())
            let user = User(
                name: name, role: role, databases: databases, passwordHash: try Self.hash(password),
                apiKey: key.stored(lifetime: lifetime, from: now), createdAt: now)
            _ = try catalog.addUser(user)
            return Outcome(message: "User '\(name)' created successfully", apiKey: key.text)
        case .remove(let name):
            _ = try catalog.removeUser(name)
            return Outcome(message: "User '\(name)' deleted successfully")
        case .detachUser(let name): return Outcome(message: try catalog.detachUser(name).message)
        case .detachCluster(let address): return Outcome(message: try catalog.detachCluster(at: address).message)
        case .setPassword(let name, let password):
            let hash = try Self.hash(password)
            let now = WallClock.system.microseconds()
            _ = try catalog.changeUser(name) { user in
                user.passwordHash = hash
                user.passwordChangedAt = now
            }
            return Outcome(message: "Password changed successfully for user '\(name)'")
        case .setRole(let name, let role, let databases):
            _ = try catalog.changeUser(name) { user in user.setAccess(role: role, databases: databases) }
            return Outcome(message: "User '\(name)' changed successfully")
        case .newKey(let name, let lifetime, let overlap):
            let (key, now) = (APIKey(), WallClock.system.microseconds())
            _ = try catalog.changeUser(name) { (user: inout User) throws(DocumentError) in
                try key.assign(to: &user, lifetime: lifetime, overlap: overlap, now: now)
            }
            return Outcome(message: "User '\(name)' changed successfully", apiKey: key.text)
        }
    }

    private static func hash(_ password: String) throws(DocumentError) -> String {
        guard PasswordHash.passwordByteCounts.contains(password.utf8.count) else {
            throw DocumentError(.badRequest, "A password has 1 to \(PasswordHash.passwordByteCounts.upperBound) bytes")
        }
        return PasswordHash(of: Array(password.utf8)).text
    }
}
