import NexaAccess
import NexaDocumentModel
import NexaDocuments
import NexaSettings
import NexaWire

/// Authenticates a request by its type before the payload is parsed, and authorizes it by the
/// databases that it names afterwards. Requests of an admin, or on a node without authentication,
/// bypass this with one comparison.
struct AccessCheck {
    let node: NodeContext
    let fields: RequestFields

    /// Brings the session up to date with changed users, and refuses a request that needs a log-in if the connection has none.
    @inline(never)
    func authenticate(_ type: MessageType, _ session: inout Session, countsAnonymous: Bool) throws(DocumentError) {
        if session.usersVersion != node.store.catalog.usersVersion { session.refresh(node.authenticator) }
        if node.authenticator.mode == .transitional, session.principal == nil, type.need != .nothing, countsAnonymous {
            node.authenticator.countAnonymousRequest()
        }
        if session.isUnlimited || type.need == .nothing || session.principal != nil || endsStream(type, session) { return }
        throw node.store.catalog.view.users.isEmpty ? noUsers : notAuthenticated
    }

    /// A stream whose login has ended fails at its next step. Refusing the credit for that step would
    /// leave the client waiting, since an error of CURSOR_CREDIT does not name the stream.
    @inline(__always)
    private func endsStream(_ type: MessageType, _ session: Session) -> Bool {
        session.hasLostLogIn && (type == .cursorCredit || type == .cancel)
    }

    /// Refuses what this user may not do.
    @inline(never)
    func authorize(_ type: MessageType, _ session: Session) throws(DocumentError) {
        if endsStream(type, session) { return }
        let principal = session.principal
        // Only a user with rights for single databases needs the names of the databases.
        guard principal?.user.databases.isEmpty == false else { return try authorize(type, principal, in: .node) }
        let (first, second): (Scope, Scope?) = try scopes(of: type, session)
        try authorize(type, principal, in: first)
        if let second { try authorize(type, principal, in: second) }
    }

    func authorize(_ type: MessageType, _ principal: Principal?, in scope: Scope) throws(DocumentError) {
        let need: Need = try need(of: type)
        switch Authorization.decide(principal, type, needs: need, in: scope) {
        case .allowed: return
        case .unauthenticated: throw notAuthenticated
        case .forbidden(let message): throw DocumentError(.forbidden, message)
        }
    }

    /// The right that the request needs. A legacy client's DROP_COLLECTION can be a DROP_DATABASE
    /// by one of its fields.
    private func need(of type: MessageType) throws(DocumentError) -> Need {
        if type == .dropCollection, fields.has(.dropDatabase), try fields.flag(.dropDatabase) == true {
            return MessageType.dropDatabase.need
        }
        return type.need
    }

    /// The databases that the request concerns. A field can name one, and so can a handle of the compact form: some commands look
    /// at both, others at the field alone, so both databases have to be allowed.
    private func scopes(of type: MessageType, _ session: Session) throws(DocumentError) -> (Scope, Scope?) {
        let makesDatabase = type == .create ? try fields.flag(.createDatabase) == true : false
        switch type {
        case .connect, .ping, .disconnect, .status, .cancel, .cursorCredit, .unsubscribeChanges, .createUser, .deleteUser,
            .listUsers, .changePassword, .alterUser, .listDatabases, .snapshotBegin, .snapshotGet, .snapshotDone, .snapshotHash,
            .listOperations, .killOperation, .slowQueries, .collectionLoad, .compact, .begin, .commit, .abort, .leaseSnapshot,
            .listChannels:
            return (.node, nil)
        case .listCollections where fields.asksForDatabases: return (.node, nil)
        case .createDatabase, .dropDatabase: return (.database(namedDatabase(session)), nil)
        case .create where makesDatabase: return (.database(namedDatabase(session)), nil)
        case .read, .create, .update, .delete, .multiRead, .query, .count, .vectorSearch, .textSearch, .hybridSearch:
            return (.database(fields.requestedNames(session).database), nil)
        case .batchWrite where !fields.has(.operations): return (.database(fields.requestedNames(session).database), nil)
        default: return (.database(fields.requestedNames(session).database), .database(fields.requestedDatabase(session)))
        }
    }

    /// CREATE_DATABASE, DROP_DATABASE and a CREATE that makes a database also take its name from the field `name`.
    private func namedDatabase(_ session: Session) -> String {
        if !fields.has(.database), let name = (try? fields.text(.name)) ?? nil { return String(decoding: name, as: UTF8.self) }
        return fields.requestedDatabase(session)
    }

    // MARK: Credentials

    /// The credentials in a CONNECT, or else those of the connection's certificate; nil if there are none.
    func credentials(certifiedUser: String?) throws(DocumentError) -> Credentials? {
        if let key = try fields.text(.apiKey) { return .apiKey(String(decoding: key, as: UTF8.self)) }
        let user: String? = try fields.text(.username).map { String(decoding: $0, as: UTF8.self) }
        if let user, let password = try fields.text(.password) { return .password(user: user, Array(password)) }
        guard let certifiedUser else { return nil }
        guard user ?? certifiedUser == certifiedUser else {
            if !node.authenticator.isRequired { return nil }
            throw DocumentError(
                .unauthenticated, "The client certificate names '\(certifiedUser.prefix(120))': another user needs a password")
        }
        return .certificate(user: certifiedUser)
    }

    /// The texts that legacy clients know.
    var missingCredentials: DocumentError {
        if node.store.catalog.view.users.isEmpty { return noUsers }
        return DocumentError(
            .unauthenticated, "Missing 'username' or 'password' field in CONNECT message", details: [.init("field", "username")])
    }

    private var notAuthenticated: DocumentError {
        DocumentError(.unauthenticated, "Not authenticated. Send CONNECT with 'username' and 'password', or 'api_key', first.")
    }

    private var noUsers: DocumentError {
        DocumentError(
            .unauthenticated,
            "Not authenticated. This node has no users yet: stop it, create one with nexadb user add NAME --role admin "
                + "--data-dir DIRECTORY, and start it again")
    }
}
