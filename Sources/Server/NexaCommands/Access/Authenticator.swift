/// Log-ins: whether a node requires one, which credentials are right, and how fast a client may try.
///
///     CONNECT ─► (event loop) credentials ─► (log-in thread) throttle ─► memory ─► Argon2id ─► (event loop) CONNECT again, as a user
///
/// Passwords are checked on threads of their own, at most one for every two cores, so that many log-ins at once slow down neither
/// the event loops nor the scans. Sendable: one lock guards the tables, and nothing is hashed under it.

import Logging
import NexaAccess
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaLoginThrottle
import NexaResources
import NexaSettings
import NexaSystem
import NexaTLS
import NexaWire
import Synchronization

package final class Authenticator: Sendable {
    package enum Verdict: Sendable {
        case accepted(Principal)
        /// To be checked again at this time of `BootTime`.
        case wait(until: UInt64)
        case refused(DocumentError)
    }

    package let mode: AuthenticationMode
    /// How the members of the cluster log in to each other.
    package let members = MemberRegistry()
    package let lastLogins: LastLogins
    private let catalog: Catalog
    /// Nil on a node that does not replicate.
    private let clusterUsers: ClusterUsers?
    private let hasDirectory: Bool
    private let tlsRules: MoveLogins.Rules
    private let logger: Logger
    private let threads: WorkPool<Void>
    private let memoryKey = LoginMemory.Key()
    private let tables = NexaLock()
    nonisolated(unsafe) private var throttle = LoginThrottle()  // guarded by `tables`
    nonisolated(unsafe) private var memory = LoginMemory()  // guarded by `tables`
    private let logins = Mutex(LoginHistory())
    private let counts = Counts()
    /// The wall clock at the last `review`, and at the last save of `lastLogins`.
    private let reviewed = Mutex<(keys: Int64, logins: Int64)>((WallClock.system.microseconds(), WallClock.system.microseconds()))

    /// Log-ins of this process, for `/metrics`.
    package struct Figures: Sendable {
        package var succeeded = 0
        package var failed = 0
        package var delayed = 0
        /// Requests that only the transitional mode allowed.
        package var anonymous: Int = 0
    }

    private struct Counts: ~Copyable, Sendable {
        let succeeded = Atomic<Int>(0)
        let failed = Atomic<Int>(0)
        let delayed = Atomic<Int>(0)
        let anonymous: Atomic<Int> = Atomic(0)
    }

    package init(
        _ configuration: ServerConfiguration, catalog: Catalog, clusterUsers: ClusterUsers?, hasDirectory: Bool,
        lastLogins: LastLogins, logger: Logger, threadCount: Int
    ) {
        self.hasDirectory = hasDirectory
        self.lastLogins = lastLogins
        mode = configuration.authentication
        var rules = MoveLogins.Rules()
        rules.requiresTLS = configuration.tlsFiles != nil && configuration.tlsMode == .require
        rules.requiresCertificate = rules.requiresTLS && configuration.tlsAuthority != nil
        rules.logsInByCertificate = configuration.tlsLogin
        tlsRules = rules
        self.catalog = catalog
        self.clusterUsers = clusterUsers
        self.logger = logger
        threads = WorkPool(name: "nexa-login", threadCount: threadCount, capacity: 4_096) {}
    }

    /// Ends the threads.
    package func stop() {
        threads.stop()
        lastLogins.save(catalog.view.users)
    }

    /// Called every second: ends the logins of API keys that have expired, and saves `lastLogins`.
    package func review() {
        clusterUsers?.review()
        let now: Int64 = WallClock.system.microseconds()
        reviewed.withLock { last in
            if catalog.view.users.hasKey(expiringIn: min(last.keys, now)...now) { catalog.noteKeyExpiry() }
            last.keys = now
            guard abs(now - last.logins) >= 60_000_000, lastLogins.isDirty else { return }
            if threads.submit({ [self] _ in lastLogins.save(catalog.view.users) }) { last.logins = now }
        }
    }

    // MARK: Sessions

    /// Whether a client has to log in now.
    package var isRequired: Bool { isAlwaysRequired || (mode == .auto && awaitsUsers) }

    /// The cluster has users, though this node may have none of them.
    var awaitsUsers: Bool { clusterUsers?.areReported == true }

    /// Whether this node's own settings and users require a log-in, whatever its upstream says.
    package var isAlwaysRequired: Bool {
        switch mode {
        case .off, .transitional: false
        case .on: true
        case .auto: !catalog.view.users.isEmpty
        }
    }

    var hasDatabaseLimits: Bool { catalog.view.hasDatabaseLimits }
    var needsPlacementCheck: Bool {
        catalog.hasClosedDatabases || hasDirectory || catalog.throttles.isActive || catalog.view.directoryMembership != nil
    }

    /// Re-evaluates `principal` against the current users. The result is valid while the catalog
    /// has `usersVersion`.
    func renew(_ principal: Principal?) -> (principal: Principal?, isUnlimited: Bool, usersVersion: UInt64) {
        // Read first, so that a concurrent change is seen by the next request.
        let version = catalog.usersVersion
        let users = catalog.view.users
        let principal = principal?.renewed(in: users, at: WallClock.system.microseconds())
        let isAnonymous: Bool = mode == .transitional && principal == nil
        let isOpen = mode == .off || (mode == .auto && users.isEmpty && !awaitsUsers) || isAnonymous
        // Version 0 keeps an anonymous session off the fast path, so that each request is counted.
        return (principal, isOpen || principal?.user.role == .admin, isAnonymous ? 0 : version)
    }

    /// Makes every session and stream check its login again.
    func noteExpiry() { catalog.noteKeyExpiry() }

    func countAnonymousRequest() { counts.anonymous.wrappingAdd(1, ordering: .relaxed) }

    /// Whether a replication connection may go on. `principal` is the user that it logged in as; nil: no log-in was required.
    package func stillReplicates(_ principal: Principal?) -> Bool {
        guard isRequired else { return true }
        let renewed = principal?.renewed(in: catalog.view.users, at: WallClock.system.microseconds())
        return Authorization.decide(renewed, .replHello, needs: MessageType.replHello.need, in: .node) == .allowed
    }

    /// Whether these credentials have to be checked. On a node that requires no log-in, existing clients send credentials of
    /// users that do not exist: those are ignored. The credentials of a user that exists are checked there, too.
    func checks(_ credentials: Credentials) -> Bool {
        if isRequired { return true }
        if case .apiKey = credentials { return mode == .transitional && !catalog.view.users.isEmpty }
        return catalog.view.users[credentials.claimedUser] != nil
    }

    // MARK: Log-in

    /// Looks at credentials and calls `done` on a log-in thread. False when too many wait already.
    package func verify(
        _ credentials: Credentials, address: [UInt8], _ done: @escaping @Sendable (Verdict) -> Void
    ) -> Bool {
        threads.submit { [self] _ in done(verify(credentials, address: address)) }
    }

    package func verify(_ credentials: Credentials, address: [UInt8]) -> Verdict {
        let user = credentials.claimedUser
        let digest: [UInt8] = digest(of: credentials)
        let now = BootTime.nanoseconds()
        switch tables.withLock({ throttle.admit(user: user, address: address, digest: digest, now: now) }) {
        case .now: break
        case .wait(let until):
            counts.delayed.wrappingAdd(1, ordering: .relaxed)
            return .wait(until: until)
        case .refuse(let milliseconds):
            counts.delayed.wrappingAdd(1, ordering: .relaxed)
            return .refused(
                DocumentError(
                    .overloaded, "Too many failed logins: try again later",
                    details: [.init("retryable", .bool(true)), .init("retry_after_ms", .uint(milliseconds))]))
        }
        let principal = find(credentials)
        let end = BootTime.nanoseconds()
        guard let principal else {
            counts.failed.wrappingAdd(1, ordering: .relaxed)
            tables.withLock { throttle.failed(user: user, address: address, digest: digest, now: end) }
            logger.warning("login failed", metadata: ["user": "\(user.prefix(120))", "address": "\(Self.text(address))"])
            return .refused(DocumentError(.unauthenticated, refusal(of: credentials)))
        }
        counts.succeeded.wrappingAdd(1, ordering: .relaxed)
        tables.withLock { throttle.succeeded(user: user, address: address, now: end) }
        lastLogins.note(principal.user, at: WallClock.system.microseconds())
        if case .password(_, let password) = credentials {
            if !logins.withLock({ $0.hasPasswordLogin(of: principal.user) }) { note(password, of: principal.user, isLogin: true) }
        } else {
            logins.withLock { $0.note(principal) }
        }
        return .accepted(principal)
    }

    /// Says more only to a client that has proved who it is.
    private func refusal(of credentials: Credentials) -> String {
        switch credentials {
        case .certificate(let user) where user.hasExpired(at: WallClock.system.microseconds()):
            "The client certificate has expired"
        case .certificate(let user): "The client certificate names '\(user.name.prefix(120))', who is not a user"
        case .apiKey(let text) where APIKey(parsing: text).flatMap({ catalog.view.users.user(withKeyHash: $0.hash) }) != nil:
            "The API key has expired"
        case .apiKey, .password: "Invalid username or password"
        }
    }

    /// Identifies credentials for the throttle. It covers the stored hash, so that credentials that
    /// a change of the account has made valid are not delayed by their earlier failures.
    private func digest(of credentials: Credentials) -> [UInt8] {
        let byteCountMax: Int = PasswordHash.passwordByteCounts.upperBound + 1
        switch credentials {
        case .apiKey(let text): return memoryKey.token("", Array(text.utf8.prefix(byteCountMax))).digest
        case .certificate(let user):
            let account: String = "certificate \(catalog.view.users[user.name]?.createdAt ?? 0) \(user.notAfter)"
            return memoryKey.token(account, Array(user.name.utf8.prefix(byteCountMax))).digest
        case .password(let name, let password):
            let account: String = "\(catalog.view.users[name]?.passwordHash ?? "") \(name.prefix(byteCountMax))"
            return memoryKey.token(account, Array(password.prefix(byteCountMax))).digest
        }
    }

    private func find(_ credentials: Credentials) -> Principal? {
        let users = catalog.view.users
        switch credentials {
        case .apiKey(let text):
            guard let hash = APIKey(parsing: text)?.hash, let user = users.user(withKeyHash: hash),
                user.hasKey(hash: hash, at: WallClock.system.microseconds())
            else { return nil }
            return Principal(user, by: .key(hash: hash))
        case .certificate(let certified):
            if certified.hasExpired(at: WallClock.system.microseconds()) { return nil }
            if let user = users[certified.name] { return Principal(user, by: .certificate(certified)) }
            return members.shares(certifiedUser: certified.name) ? .member(certified.name, by: .certificate(certified)) : nil
        case .password(let name, let password):
            guard PasswordHash.passwordByteCounts.contains(password.count) else { return nil }
            let token = memoryKey.token(name, password)
            if users[name] == nil, members.shares(user: name, password: password) { return .member(name, by: .password) }
            guard let user = users[name], let hash = PasswordHash(parsing: user.passwordHash) else {
                // Takes as long as for a user that exists, so that the time does not show whether there is one.
                PasswordHash.spend(on: password)
                return nil
            }
            if tables.withLock({ memory.remembers(token, of: name, passwordHash: user.passwordHash) }) {
                return Principal(user, by: .password)
            }
            guard hash.matches(password) else { return nil }
            tables.withLock { memory.remember(token, of: name, passwordHash: user.passwordHash) }
            return Principal(user, by: .password)
        }
    }

    // MARK: What a move has to know

    var history: LoginHistory { logins.withLock { $0 } }

    var rules: MoveLogins.Rules {
        var rules: MoveLogins.Rules = tlsRules
        rules.requiresLogin = isRequired
        return rules
    }

    func note(_ password: [UInt8], of user: User, isLogin: Bool) {
        let digest: [UInt8] = LoginHistory.digest(of: password, for: user.name)
        logins.withLock { $0.note(passwordDigest: digest, of: user, isLogin: isLogin) }
    }

    func note(defaultDatabase database: [UInt8], of admin: User) {
        logins.withLock { $0.note(defaultDatabase: String(decoding: database, as: UTF8.self), of: admin) }
    }

    /// The first one for a password takes an Argon2 run.
    func passwordProof(of user: User) -> String? {
        let seen: LoginHistory.Entry = logins.withLock { $0[user] }
        guard seen.proof == nil, let proof = seen.makeProof() else { return seen.proof }
        logins.withLock { $0.note(proof: proof, of: user) }
        return proof
    }

    package var figures: Figures {
        Figures(
            succeeded: counts.succeeded.load(ordering: .relaxed), failed: counts.failed.load(ordering: .relaxed),
            delayed: counts.delayed.load(ordering: .relaxed), anonymous: counts.anonymous.load(ordering: .relaxed))
    }

    private static func text(_ address: [UInt8]) -> String {
        guard address.count == 4 else {
            return address.map { String($0, radix: 16) }.joined(separator: ":")
        }
        return address.map { "\($0)" }.joined(separator: ".")
    }
}
