/// The fields of a request about users, checked. These requests are rare: their payload is small and decoded as a whole, in the work pool.

import NexaAccess
import NexaDocumentModel
import NexaDocuments
import NexaWire

struct UserRequest {
    private let map: MessagePackValue

    /// Room for a user with `databaseCountMax` databases of the longest names.
    private static let payloadByteCountMax = 256 << 10

    /// TOO_LARGE before anything is copied.
    init(_ payload: UnsafeRawBufferPointer) throws(DocumentError) {
        guard payload.count <= Self.payloadByteCountMax else {
            throw DocumentError(
                .tooLarge, "A user management request must not exceed \(Self.payloadByteCountMax) bytes",
                details: [.init("limit", .int(Int64(Self.payloadByteCountMax)))])
        }
        map = payload.isEmpty ? .map([]) : (try? MessagePackValue(decoding: payload)) ?? .null
        guard map.mapValue != nil else {
            throw DocumentError(.badPayload, "The payload of a user management request must be an object")
        }
    }

    func username() throws(DocumentError) -> String {
        guard let name = map["username"]?.stringValue, !name.isEmpty else {
            throw Self.bad("username", "Missing 'username' field")
        }
        return name
    }

    func text(_ field: String) throws(DocumentError) -> String? {
        guard let value = map[field], value != .null else { return nil }
        guard let text = value.stringValue, !text.isEmpty else { throw Self.bad(field, "'\(field)' must be a name") }
        return text
    }

    func password(_ field: String) throws(DocumentError) -> [UInt8] {
        guard let text = map[field]?.stringValue else { throw Self.bad(field, "Missing '\(field)' field") }
        let limits = PasswordHash.passwordByteCounts
        guard limits.contains(text.utf8.count) else {
            throw Self.bad(field, "A password must be \(limits.lowerBound) to \(limits.upperBound) bytes")
        }
        return Array(text.utf8)
    }

    func optionalPassword(_ field: String) throws(DocumentError) -> [UInt8]? {
        guard let value = map[field], value != .null else { return nil }
        return try password(field)
    }

    func role() throws(DocumentError) -> Role? {
        guard let value = map["role"], value != .null else { return nil }
        guard let role = value.stringValue.flatMap(Role.init) else {
            throw Self.bad("role", "Invalid role. Must be one of: admin, write, write_data, read, replication")
        }
        return role
    }

    /// The grants after an ALTER_USER; nil: unchanged. Only `all_databases` lifts a restriction.
    func changedDatabases(for role: Role) throws(DocumentError) -> [String: Role]? {
        let grants: [String: Role]? = try databases(for: role)
        guard try flag("all_databases") else { return grants }
        guard grants == nil else { throw Self.bad("all_databases", "'all_databases' does not apply with 'databases'") }
        return [:]
    }

    /// The databases that the user is confined to. An empty map is refused: it reads as no access,
    /// but an account without grants has its role everywhere.
    func databases(for role: Role) throws(DocumentError) -> [String: Role]? {
        guard let value = map["databases"], value != .null else { return nil }
        let meaning = "'databases' must map database names, or database/collection, to \"read\", \"write_data\" or \"write\""
        guard let entries = value.mapValue, entries.count <= Self.databaseCountMax else { throw Self.bad("databases", meaning) }
        var databases: [String: Role] = [:]
        for entry in entries {
            guard let name = entry.key.stringValue, let role = entry.value.stringValue.flatMap(Role.init), role.isForTenants,
                User.subject(ofGrant: name) != nil
            else { throw Self.bad("databases", meaning + "; the grant '\((entry.key.stringValue ?? "").prefix(240))' does not") }
            databases[name] = role
        }
        if databases.isEmpty && role.isForTenants {
            throw Self.bad(
                "databases",
                "'databases' must have a grant. For all databases, omit it for a new user, or set 'all_databases' for an "
                    + "existing one. To end all access, delete the user")
        }
        if !databases.isEmpty && !role.isForTenants {
            throw Self.bad("databases", "The role \(role.rawValue) cannot be restricted to databases")
        }
        return databases
    }

    func limits(for role: Role) throws(DocumentError) -> TenantLimits? {
        guard let value = map["limits"], value != .null else { return nil }
        let limits = try TenantLimits(requested: value)
        if limits[.storedBytes] != nil { throw Self.bad("limits", "Only a database has 'max_stored_bytes': see ALTER_DATABASE") }
        if !limits.isEmpty, !role.isForTenants { throw Self.bad("limits", "The role \(role.rawValue) cannot have limits") }
        return limits
    }

    func flag(_ field: String) throws(DocumentError) -> Bool {
        guard let value = map[field], value != .null else { return false }
        guard let flag = value.boolValue else { throw Self.bad(field, "'\(field)' must be true or false") }
        return flag
    }

    /// The lifetime of a new API key, or the overlap with the old one.
    func seconds(_ field: String, hasNewKey: Bool) throws(DocumentError) -> Int64? {
        guard let value = map[field], value != .null else { return nil }
        guard let seconds = value.intValue, (1...APIKey.secondsMax).contains(seconds) else {
            throw Self.bad(field, "'\(field)' must be 1 to \(APIKey.secondsMax) seconds")
        }
        guard hasNewKey else { throw Self.bad(field, "'\(field)' needs 'new_api_key'") }
        return seconds
    }

    private static let databaseCountMax = 1_000

    private static func bad(_ field: String, _ message: String) -> DocumentError {
        DocumentError(.badRequest, message, details: [.init("field", .string(field))])
    }
}
