/// The negotiated state of a connection: dialect, features, user and BIND handles. It is a value,
/// so an offloaded request takes a copy.

import NexaAccess
import NexaDocumentModel
import NexaDocuments
import NexaTLS
import NexaTransactions
import NexaWire

/// What CONNECT negotiated.
package struct Features: OptionSet, Sendable {
    package let rawValue: UInt16
    package init(rawValue: UInt16) { self.rawValue = rawValue }

    package static let requestID = Features(rawValue: 1)
    package static let token = Features(rawValue: 2)
    package static let lz4 = Features(rawValue: 4)
    package static let stream = Features(rawValue: 8)
    package static let compact = Features(rawValue: 16)
    package static let duplicate = Features(rawValue: 32)
    package static let opID = Features(rawValue: 64)
    /// The node applies `filters` in the operations of a batch, also for a client that does not ask for this.
    package static let batchGuard = Features(rawValue: 128)
    /// Every request takes `traceparent`, also those that reject unknown fields.
    package static let traceparent = Features(rawValue: 256)
    /// Requests take `txn`.
    package static let transactions = Features(rawValue: 512)
    /// Requests take `collation`.
    package static let collation = Features(rawValue: 1024)
    /// For `nexadb backup restore --into`: batches take stored documents, and CONNECT returns the
    /// node's history.
    package static let restore = Features(rawValue: 2048)
    /// In the plain dialect: documents have only `_id` and the program's own fields.
    package static let verbatim = Features(rawValue: 4096)
    /// Writes store what a file has: supplied times are never taken for a write-back, and the names
    /// in an update without operators are not paths.
    package static let `import` = Features(rawValue: 8192)

    /// All that this node knows, by the names of the protocol.
    package static let names: [(name: StaticString, feature: Features)] = [
        ("request_id", .requestID), ("token", .token), ("lz4", .lz4), ("stream", .stream), ("compact", .compact),
        ("duplicate", .duplicate), ("op_id", .opID), ("guard", .batchGuard), ("traceparent", .traceparent),
        ("transactions", .transactions), ("collation", .collation), ("restore", .restore), ("verbatim", .verbatim),
        ("import", .import),
    ]
}

/// A database and collection behind a handle that BIND gave.
package struct BoundCollection: Sendable {
    package var database: [UInt8]
    package var name: [UInt8]
}

package struct Session: Sendable {
    var dialect = Dialect.plain
    package var features: Features = []
    /// The client is the HTTP gateway, without a socket.
    package var isInProcess: Bool = false
    /// The database of requests that name none; empty: `default`.
    package var database: [UInt8] = []
    package var username = ""
    /// The user who has logged in; nil before, and on a node that requires no log-in.
    package var principal: Principal?
    /// A change of the account, or an expiry, has ended its login.
    private(set) var hasLostLogIn: Bool = false
    /// With `tls-login`: the user that the client's verified certificate names.
    package var certifiedUser: CertifiedUser?
    /// The state of the accounts (`Catalog.usersVersion`) that the two fields here were last compared with; 0: never.
    package var usersVersion: UInt64 = 0
    /// Everything is allowed: an admin, or a node that asks for no log-in.
    package var isUnlimited = false
    /// Its user or some database has limits.
    package private(set) var hasLimits = false
    /// Some database may be on another cluster, or its move holds writes back.
    private(set) var needsPlacementCheck: Bool = false
    /// Its places within `max_connections`. Copies of the session share them.
    package var leases = ConnectionLeases()
    /// A handle is an index into this array.
    package var bound: [BoundCollection] = []

    /// Nil without the feature. Copies of the session share it.
    package var transactions: TransactionTable?

    /// The most handles of one connection.
    package static let boundCountMax = 1_024

    package init() {}

    /// Brings the principal and its rights up to date with the current users.
    package mutating func refresh(_ authenticator: Authenticator) {
        let hadAccess: Bool = principal != nil || isUnlimited
        (principal, isUnlimited, usersVersion) = authenticator.renew(principal)
        hasLimits = authenticator.hasDatabaseLimits || principal?.user.limits.isEmpty == false
        needsPlacementCheck = authenticator.needsPlacementCheck
        if hadAccess, principal == nil, !isUnlimited { hasLostLogIn = true }
    }

    /// Ends the login of a certificate that has expired, also for the copies of this session that
    /// streams hold. Returns true once, when that happens.
    package mutating func expireCertificate(_ authenticator: Authenticator) -> Bool {
        guard certifiedUser?.hasExpired(at: WallClock.system.microseconds()) == true else { return false }
        certifiedUser = nil
        authenticator.noteExpiry()
        return true
    }

    package var visibility: DatabaseVisibility {
        DatabaseVisibility(principal?.user, isUnlimited: isUnlimited, grants: principal?.grants)
    }

    /// Whether it may see a running or logged request of `user`: an admin sees all, other users
    /// their own in the databases that are visible to them now.
    func owns(_ user: String?, in database: String?) -> Bool {
        if isUnlimited { return true }
        guard let user, user == principal?.user.name else { return false }
        return database.map { $0.isEmpty || visibility.shows($0) } ?? true
    }

    /// Whether a batch may have `stored` documents. They bypass validators, so they need the role that
    /// could remove a validator.
    func mayRestore(into database: UnsafeRawBufferPointer) -> Bool {
        guard features.contains(.restore) else { return false }
        let scope: Scope = .database(String(decoding: database, as: UTF8.self))
        return isUnlimited || Authorization.decide(principal, .batchWrite, needs: .write, in: scope) == .allowed
    }
}
