import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaWire

/// Refuses a move that would lock its applications out.
struct MoveLoginCheck: RequestHandler {
    let executor: Executor
    let authenticator: Authenticator

    /// On the source.
    func logins(of database: String, in view: CatalogView) -> MoveLogins {
        let unconfined: [User] = view.users.all.filter { $0.databases.isEmpty && $0.role.isForTenants }
        return MoveLogins(isRequired: authenticator.isRequired, users: unconfined.map(\.name))
    }

    /// On the target.
    func check(_ request: MoveInCheck, of database: String, in view: CatalogView) throws(DocumentError) {
        guard !request.skipsUsers, let problem = problem(request.logins, view.users) else { return }
        throw DocumentError(.conflict, problem + ", or pass --skip-user-check", details: [.init("reason", "users")])
    }

    /// An account without grants does not move, since it would get access to all databases of the target.
    private func problem(_ source: MoveLogins, _ users: UserTable) -> String? {
        let isRequired: Bool = authenticator.isRequired
        guard isRequired == source.isRequired else {
            return "Only the \(isRequired ? "target" : "source") requires a login: give both the same `auth`"
        }
        let missing: [String] = source.users.filter { users[$0] == nil }
        guard isRequired, !missing.isEmpty else { return nil }
        let names: String = printable(missing.joined(separator: ", "), characterCountMax: 300)
        return "The target lacks accounts that may use the database: \(names). Create them there"
    }
}
