import NexaAccess
import NexaDocumentModel
import NexaDocuments
import NexaSettings
import NexaTLS
import NexaWire

/// Authenticates a request by its type before the payload is parsed, and authorizes it by the
/// databases and collections that it names afterwards. Requests of an admin, or on a node without authentication,
/// bypass this with one comparison.
struct AccessCheck {
    let authenticator: Authenticator
    let catalog: Catalog
    let fields: RequestFields

    /// Brings the session up to date with changed users, and refuses a request that needs a log-in if the connection has none.
    @inline(never)
    func authenticate(_ type: MessageType, _ session: inout Session, countsAnonymous: Bool) throws(DocumentError) {
        if session.usersVersion != catalog.usersVersion { session.refresh(authenticator) }
        if authenticator.mode == .transitional, session.principal == nil, type.need != .nothing, countsAnonymous {
            authenticator.countAnonymousRequest()
        }
        if session.isUnlimited || type.need == .nothing || session.principal != nil || endsStream(type, session) { return }
        throw catalog.view.users.isEmpty ? noUsers : Self.notAuthenticated
    }

    /// A stream whose login has ended fails at its next step. Refusing the credit for that step would
    /// leave the client waiting, since an error of CURSOR_CREDIT does not name the stream.
    @inline(__always)
    private func endsStream(_ type: MessageType, _ session: Session) -> Bool {
        session.hasLostLogIn && (type == .cursorCredit || type == .cancel)
    }

    /// Refuses what this user may not do. A pipeline's other collections are left to `PipelineAccess`.
    @inline(never)
    func authorize(_ type: MessageType, _ session: Session, _ payload: Bytes = .none) throws(DocumentError) {
        if endsStream(type, session) || isGrantedDatabase(type, session) { return }
        let (principal, need): (Principal?, Need) = (session.principal, try need(of: type))
        // Only a restricted user needs the names.
        guard principal?.grants != nil else { return try Self.authorize(type, principal, needs: need, in: .node) }
        if type == .materialize { try Self.authorize(type, principal, needs: need, in: .node) }
        let (first, second): (Scope, Scope?) = try scopes(of: type, session)
        try Self.authorize(type, principal, needs: Self.need(need, ofOwnCollectionIn: type), in: first)
        if let second { try Self.authorize(type, principal, needs: Self.need(need, ofOwnCollectionIn: type), in: second) }
        guard type == .batchWrite || type == .channelWrite else { return }
        for database in Set([first.database, second?.database].compactMap(\.self))
        where Authorization.decide(principal, type, needs: need, in: .database(database)) != .allowed {
            for name in otherCollections(ofBatch: payload) {
                try Self.authorize(type, principal, needs: need, in: .collection(database, name))
            }
        }
    }

    /// The fast path for the most frequent requests of a tenant, which spares the collection's name.
    @inline(__always)
    private func isGrantedDatabase(_ type: MessageType, _ session: Session) -> Bool {
        switch type {
        case .read, .update, .delete, .multiRead, .query, .count:
            Authorization.decide(session.principal, type, needs: type.need, in: .database(fields.databaseOfCollection(session)))
                == .allowed
        default: false
        }
    }

    static func authorize(_ type: MessageType, _ principal: Principal?, needs need: Need, in scope: Scope) throws(DocumentError) {
        switch Authorization.decide(principal, type, needs: need, in: scope) {
        case .allowed: return
        case .unauthenticated: throw notAuthenticated
        case .forbidden(let message): throw DocumentError(.forbidden, message)
        }
    }

    private func need(of type: MessageType) throws(DocumentError) -> Need {
        // Whoever may begin an import may finish it.
        if type == .dropChannel, let name = try fields.text(.name), ToolChannel.isName(name) {
            return MessageType.openChannel.need
        }
        return try fields.meaning(of: type).need
    }

    /// MATERIALIZE only reads the collection that it names.
    static func need(_ need: Need, ofOwnCollectionIn type: MessageType) -> Need { type == .materialize ? .read : need }

    /// What the request concerns. A field can name a database, and so can a handle of the compact form: some commands look
    /// at both, others at the field alone, so both have to be allowed. A request that is not listed needs the whole database.
    func scopes(of type: MessageType, _ session: Session) throws(DocumentError) -> (Scope, Scope?) {
        var names: CollectionNames { fields.requestedNames(session) }
        func scope(_ names: CollectionNames) -> Scope {
            names.collection.isEmpty ? .database(names.database) : .collection(names.database, names.collection)
        }
        switch try fields.meaning(of: type) {
        case .connect, .ping, .disconnect, .status, .cancel, .cursorCredit, .unsubscribeChanges, .createUser, .deleteUser,
            .listUsers, .changePassword, .alterUser, .listDatabases, .snapshotBegin, .snapshotGet, .snapshotDone, .snapshotHash,
            .listOperations, .killOperation, .slowQueries, .collectionLoad, .compact, .begin, .commit, .abort, .leaseSnapshot,
            .listChannels, .detachAccounts, .updateAccountCopy:
            return (.node, nil)
        case .listCollections: return (.anyCollection(of: fields.requestedDatabase(session)), nil)
        case .createDatabase, .dropDatabase: return (.database(namedDatabase(session)), nil)
        case .create, .read, .update, .delete, .multiRead, .query, .count, .distinct, .updateByFilter, .deleteByFilter,
            .vectorSearch, .textSearch, .hybridSearch:
            return (scope(names), nil)
        case .batchWrite where !fields.has(.operations): return (scope(names), nil)
        case .batchWrite:
            let (names, database): (CollectionNames, String) = (names, fields.requestedDatabase(session))
            return (names.collection.isEmpty ? .anyCollection(of: database) : scope(names), .anyCollection(of: database))
        case .createCollection, .dropCollection, .collectionStats:
            // These also take the name from the field `name`, and no handle.
            guard let (database, name) = try? fields.requiredCollection(session) else { break }
            return (.collection(database, name), nil)
        case .aggregate, .materialize, .explain, .splitPoints, .bind, .subscribeChanges,
            .describeCollection, .alterCollection, .renameCollection, .createIndex, .alterIndex, .dropIndex, .listIndexes,
            .openChannel, .channelWrite, .dropChannel, .queryToon, .exportToon, .importToon, .buildHNSWIndex:
            let names: CollectionNames = names
            return (scope(names), scope((fields.requestedDatabase(session), names.collection)))
        default: break
        }
        return (.database(names.database), .database(fields.requestedDatabase(session)))
    }

    /// Those that its operations name, and that of a channel's dead letters.
    private func otherCollections(ofBatch payload: Bytes) -> Set<String> {
        var (found, last): (Set<String>, Bytes) = ([], .none)
        fields.eachOther(in: payload) { name, value in
            if name.isEqual(to: "dead_letters"), let text = value.textBytes { found.insert(text.text) }
        }
        fields.eachOperation(field: "collection") { name in
            if !name.isEmpty, !name.elementsEqual(last) { found.insert(name.text) }
            last = name
        }
        return found
    }

    /// CREATE_DATABASE and DROP_DATABASE also take its name from the field `name`.
    private func namedDatabase(_ session: Session) -> String {
        if !fields.has(.database), let name = (try? fields.text(.name)) ?? nil { return String(decoding: name, as: UTF8.self) }
        return fields.requestedDatabase(session)
    }

    // MARK: Credentials

    /// The credentials in a CONNECT, or else those of the connection's certificate; nil if there are none.
    func credentials(certifiedUser: CertifiedUser?) throws(DocumentError) -> Credentials? {
        if let key = try fields.text(.apiKey) { return .apiKey(String(decoding: key, as: UTF8.self)) }
        let user: String? = try fields.text(.username).map { String(decoding: $0, as: UTF8.self) }
        if let user, let password = try fields.text(.password) { return .password(user: user, Array(password)) }
        guard let certifiedUser else { return nil }
        guard user ?? certifiedUser.name == certifiedUser.name else {
            if !authenticator.isRequired { return nil }
            throw DocumentError(
                .unauthenticated,
                "The client certificate names '\(certifiedUser.name.prefix(120))': another user needs a password")
        }
        return .certificate(certifiedUser)
    }

    /// The texts that legacy clients know.
    var missingCredentials: DocumentError {
        if catalog.view.users.isEmpty { return noUsers }
        return DocumentError(
            .unauthenticated, "Missing 'username' or 'password' field in CONNECT message", details: [.init("field", "username")])
    }

    private static var notAuthenticated: DocumentError {
        DocumentError(.unauthenticated, "Not authenticated. Send CONNECT with 'username' and 'password', or 'api_key', first.")
    }

    /// `has_users` tells a refused follower whether it must require a login itself.
    private var noUsers: DocumentError {
        if authenticator.awaitsUsers {
            return DocumentError(
                .unauthenticated,
                "Not authenticated. The cluster has users, which have not reached this node: it needs a replication-user "
                    + "that can log in to the leader")
        }
        return DocumentError(
            .unauthenticated,
            "Not authenticated. This node has no users yet: stop it, create one with nexadb user add NAME --role admin "
                + "--data-dir DIRECTORY, and start it again", details: [.init("has_users", .bool(false))])
    }
}
