import NexaWire

// User accounts of the node. Only administrators may use these calls, but every user may change the own password. See
// docs/operating/security.md.

/// What a user may do. It applies in all databases unless the user is restricted to some.
public enum UserRole: String, Sendable, CaseIterable {
    case read, write, admin, replication
}

extension NexaClient {
    /// Creates a user. `databases` restricts the user to these databases, each with `read` or `write`; nil: no restriction.
    /// Returns the user's API key, which the node never shows again. By default it does not expire.
    @discardableResult
    public func createUser(
        _ name: String, password: String, role: UserRole = .read, databases: [String: UserRole]? = nil,
        apiKeyTTLSeconds: Int? = nil
    ) async throws(NexaError) -> String {
        try Request.check(text: name, "name of the user")
        try Request.check(text: password, "password")
        return try await apiKey(
            .createUser(
                username: name, password: password, role: role.rawValue,
                databases: Self.permissions(databases), apiKeyTtlS: apiKeyTTLSeconds))
    }

    /// Changes the role of a user, or the databases to which the user is restricted; nil changes
    /// nothing. Only `allDatabases` removes a restriction.
    public func alterUser(_ name: String, role: UserRole? = nil, databases: [String: UserRole]? = nil, allDatabases: Bool = false)
        async throws(NexaError)
    {
        try Request.check(text: name, "name of the user")
        _ = try await perform(
            .alterUser(
                username: name, role: role?.rawValue, databases: Self.permissions(databases), allDatabases: allDatabases.trueOrNil
            ))
    }

    /// Gives a user a new API key, which expires after `ttlSeconds`, by default the lifetime of the
    /// old one. That stays valid for `overlapSeconds`; by default it is invalid at once.
    public func renewAPIKey(of name: String, ttlSeconds: Int? = nil, overlapSeconds: Int? = nil) async throws(NexaError) -> String
    {
        try Request.check(text: name, "name of the user")
        return try await apiKey(
            .alterUser(username: name, newAPIKey: true, apiKeyTtlS: ttlSeconds, apiKeyOverlapS: overlapSeconds))
    }

    /// Changes a password. Connections that are logged in as this user lose their rights with their next request, except this
    /// client's own.
    public func changePassword(of name: String, to password: String) async throws(NexaError) {
        try Request.check(text: name, "name of the user")
        try Request.check(text: password, "password")
        _ = try await perform(.changePassword(username: name, newPassword: password))
    }

    public func deleteUser(_ name: String) async throws(NexaError) {
        try Request.check(text: name, "name of the user")
        _ = try await perform(.deleteUser(username: name))
    }

    /// The node's information about each user, by name.
    public func listUsers() async throws(NexaError) -> Document {
        try await perform(.listUsers()).document()["users"]?.documentValue ?? [:]
    }

    private func apiKey(_ request: Request) async throws(NexaError) -> String {
        guard let key = try await perform(request).document()["api_key"]?.stringValue else {
            throw NexaError(.protocolViolation, "The response has no api_key")
        }
        return key
    }

    /// Refuses an empty map, which a node of release 1.1.0 takes for all databases.
    private static func permissions(_ databases: [String: UserRole]?) throws(NexaError) -> DocumentValue? {
        guard let databases else { return Optional.none }
        guard !databases.isEmpty else { throw NexaError(.validation, "'databases' must name at least one database") }
        return .document(Document(databases.sorted { $0.key < $1.key }.map { ($0.key, .string($0.value.rawValue)) }))
    }
}
