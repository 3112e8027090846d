import NexaDocumentModel
import NexaDocuments
import NexaSettings
import NexaSystem
import NexaWire

/// Whom something is charged to. A database that takes the name of another inherits nothing.
package enum Tenant: Hashable, Sendable {
    case database(DatabaseID)
    case user(String)
}

/// One limit of one database or user, which its errors name.
struct TenantLimit: Sendable {
    let tenant: Tenant
    let name: String
    let kind: TenantLimits.Kind
    let value: Int

    var time: TimeLimit { TimeLimit(milliseconds: value) }

    /// `advice` follows the sentence that names the limit.
    func error(_ code: ErrorCode, advice: String = "") -> DocumentError {
        let noun: String = if case .database = tenant { "database" } else { "user" }
        return DocumentError(
            code, "The \(noun) '\(name)' has reached its limit \(kind.rawValue) of \(value)" + advice,
            details: [.init(noun, .string(name)), .init("setting", .string(kind.rawValue)), .init("limit", .int(Int64(value)))])
    }

    /// Attributes a TIMEOUT to this limit once `deadline` has passed.
    func naming(_ error: DocumentError, by deadline: UInt64) -> DocumentError {
        guard error.code == .timeout, MonotonicClock.nanoseconds() >= deadline else { return error }
        var named: DocumentError = self.error(.timeout)
        named.details += error.details.filter { entry in !named.details.contains { $0.key == entry.key } }
        return named
    }
}
