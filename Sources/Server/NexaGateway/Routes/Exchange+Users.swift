/// Log-in, users and limits.

import HTTPTypes
import NIOCore
import NexaCommands
import NexaDocuments
import NexaServer
import NexaWire

extension Exchange {
    /// POST /auth/login: checks the name and the password, and answers the user's role. This starts no session: every request
    /// carries its credentials, and the gateway keeps connections to the node that are logged in.
    func logIn() async throws(Problem) -> Answer {
        let map = try await map()
        guard let user = try map.text("username"), let password = try map.text("password") else {
            throw Problem(.badRequest, "Missing 'username' or 'password' field", details: [.init("field", "username")])
        }
        let frame = try await access.logIn(.password(user: user, password: password))
        return Answer(
            value: .map([
                .init("status", "success"), .init("username", .string(try frame.payload.text("username") ?? user)),
                .init("role", .string(try frame.payload.text("role") ?? "")),
                .init(
                    "message",
                    "Send these credentials as 'Authorization: Basic', or an API key as 'X-API-Key', with every request"),
            ]))
    }

    /// GET /auth/session: the user that the request's credentials stand for, and its effective rights.
    func session() async throws(Problem) -> Answer {
        let account: LocalAccount = try await withNode { connection throws(Problem) in await connection.client.account() }
        guard let role: Role = account.isUnlimited ? .admin : account.user?.role else {
            throw Problem(.unauthenticated, "A login is required")
        }
        let databases: [String: Role] = account.isUnlimited ? [:] : account.user?.databases ?? [:]
        let hasNoAccess: Bool = !account.isUnlimited && account.user?.hasNoAccess == true
        return Answer(
            value: .map(
                [
                    .init("status", "success"), .init("username", account.user.map { .string($0.name) } ?? .null),
                    .init("role", .string(role.rawValue)),
                    .init(
                        "databases",
                        .map(databases.sorted { $0.key < $1.key }.map { .init($0.key, .string($0.value.rawValue)) })),
                    .init("authentication", .bool(node.authenticator.isRequired)),
                ] + (hasNoAccess ? [.init("no_access", true)] : [])))
    }

    func listUsers() async throws(Problem) -> Answer { try await success(try await ask(NodeRequest(.listUsers).frame())) }

    func createUser() async throws(Problem) -> Answer {
        let map = try await map()
        var create = NodeRequest(.createUser)
        create.add(map)
        try create.addWriteOptions(self)
        var answer = try await success(try await ask(create.frame(), isWrite: true), status: 201)
        if let name = try map.text("username") { answer.fields[.location] = "/users/" + PercentCoding.encode(name) }
        return answer
    }

    /// PUT /users/{name}: changes the given fields in one write. Users may change their own password if nothing else changes.
    func changeUser(_ name: String) async throws(Problem) -> Answer {
        try checkTagless()
        let map = try await map()
        let changesPassword = map.value("password") != nil
        let changesMore = [
            "role", "databases", "all_databases", "limits", "new_api_key", "api_key_ttl_s", "api_key_overlap_s",
        ].contains {
            map.value($0) != nil
        }
        var change = NodeRequest(changesPassword && !changesMore ? .changePassword : .alterUser)
        change.add("username", name)
        change.add(map, renaming: ["password": "new_password"])
        try change.addWriteOptions(self)
        return try await success(try await ask(change.frame(), isWrite: true))
    }

    func setLimits(ofDatabase name: String) async throws(Problem) -> Answer {
        try checkTagless()
        var change = NodeRequest(.alterDatabase)
        change.add("database", name)
        try await map().bytes.withUnsafeBytes { change.add("limits", raw: $0) }
        try change.addWriteOptions(self)
        return try await success(try await ask(change.frame(), isWrite: true))
    }

    func deleteUser(_ name: String) async throws(Problem) -> Answer {
        try checkTagless()
        var delete = NodeRequest(.deleteUser)
        delete.add("username", name)
        try delete.addWriteOptions(self)
        return try await success(try await ask(delete.frame(), isWrite: true))
    }
}
