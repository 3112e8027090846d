import NexaAccess
import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaWire

/// Refuses a move that would lock its applications out. `MoveLogins` decides.
struct MoveLoginCheck: RequestHandler {
    /// Each proof costs an Argon2 run on the source, once, and one on the target if the account there
    /// is another.
    private static let proofCountMax: Int = 200

    let executor: Executor
    let authenticator: Authenticator

    /// On the source. An admin counts only if it has connected with the database as its default.
    func logins(of database: String, in view: CatalogView) -> MoveLogins {
        let (history, now): (LoginHistory, Int64) = (authenticator.history, WallClock.system.microseconds())
        let all: [User] = view.users.all
        let unrestricted: [User] = all.filter {
            !$0.isRestricted && ($0.role.isForTenants || history[$0].databases.contains(database))
        }
        var (logins, proofCount): ([MoveLogins.Login], Int) = ([], 0)
        // Accounts with grants come last, since they need a proof only if they are merged.
        for user in unrestricted + all.filter({ $0.hasGrants(in: database) }) {
            var (login, seen): (MoveLogins.Login, LoginHistory.Entry) = (MoveLogins.Login(user, in: database), history[user])
            (login.usesPassword, login.usesCertificate) = (seen.usesPassword, seen.usesCertificate)
            login.keys = seen.keys.filter { user.hasKey(hash: $0, at: now) }
            if seen.usesPassword, proofCount < Self.proofCountMax {
                proofCount += 1
                login.passwordProof = authenticator.passwordProof(of: user)
            }
            logins.append(login)
        }
        return MoveLogins(authenticator.rules, users: logins, accounts: MoveAccounts(of: database, in: view))
    }

    /// On the target.
    func check(_ request: MoveInCheck, of database: String, in view: CatalogView) throws(DocumentError) {
        let changes: [String: User?] = try request.logins.accountChanges(in: database, of: view, merges: request.mergesUsers)
        guard !request.skipsUsers else { return }
        let history: LoginHistory = authenticator.history
        let problem: String? = request.logins.problem(
            in: database, on: authenticator.rules, account: { changes[$0] ?? view.users[$0] },
            isSamePassword: { history[$0].matches(proof: $1) })
        guard let problem else { return }
        throw DocumentError(.conflict, problem + ", or pass --skip-user-check", details: [.init("reason", "users")])
    }
}
