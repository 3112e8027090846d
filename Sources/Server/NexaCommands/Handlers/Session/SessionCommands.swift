/// CONNECT, BIND, DISCONNECT, STATUS, CANCEL, CURSOR_CREDIT: what concerns the connection and the node, not documents.

import NexaAccess
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaSettings
import NexaStorage
import NexaSystem
import NexaTransactions
import NexaWire

struct SessionCommands: RequestHandler {
    let executor: Executor
    let membership: Membership
    let authenticator: Authenticator
    let tenants: TenantLimiter

    /// Negotiates. A second CONNECT on a connection replaces what the first agreed on.
    func connect(
        _ call: Call, as principal: Principal?, _ session: inout Session, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        var agreed = Session()
        let dialect: String? = try fields.text(.dialect).map { String(decoding: $0, as: UTF8.self) }
        var features: Features = try requestedFeatures()
        agreed.dialect = try Dialect.negotiate(dialect, &features, isInProcess: session.isInProcess)
        (agreed.features, agreed.isInProcess) = (features, session.isInProcess)
        if let database = try fields.text(.database), !database.isEmpty {
            guard NameRules.isValidName(database) else { throw DocumentError.badName("database") }
            agreed.database = Array(database)
        }
        if let username = try fields.text(.username) { agreed.username = String(decoding: username.prefix(120), as: UTF8.self) }
        (agreed.principal, agreed.certifiedUser) = (principal, session.certifiedUser)
        if principal == nil {
            if let credentials = try executor.access.credentials(certifiedUser: session.certifiedUser),
                authenticator.checks(credentials)
            {
                return .logIn(credentials)
            }
            if authenticator.isRequired { throw executor.access.missingCredentials }
        }
        agreed.refresh(authenticator)
        if let purpose = try fields.text(.purpose), !purpose.isEmpty {
            guard purpose.isEqual(to: "replication") else {
                throw DocumentError(
                    .badRequest, "'purpose' must be \"replication\" or absent", details: [.init("field", "purpose")])
            }
            guard policy.isClustered else {
                throw DocumentError(.unsupported, "This node accepts no followers: start it with --node-name NAME")
            }
            if !agreed.isUnlimited { try executor.access.authorize(.replHello, agreed) }
            return .replicate(as: agreed.principal)
        }
        if let user = principal?.user, user.role == .admin, !agreed.database.isEmpty {
            authenticator.note(defaultDatabase: agreed.database, of: user)
        }
        agreed.leases = session.leases
        agreed.leases.removeAll()
        if agreed.hasLimits { try tenants.countConnection(agreed, in: nil) }
        if agreed.features.contains(.transactions) { agreed.transactions = TransactionTable() }
        session.transactions?.removeAll()
        session = agreed
        respondToConnect(call, session, output)
        return .responded(hold: 0, commitCount: 0)
    }

    /// The requested features that this node supports; unknown ones are ignored.
    private func requestedFeatures() throws(DocumentError) -> Features {
        guard let list = try RequestFields.reading({ () throws(WireError) in try fields.array(.features) }) else { return [] }
        var features: Features = []
        var reader = MessagePackReader(list)
        let count = (try? reader.readArrayHeader()) ?? 0
        for _ in 0..<count {
            guard let name = try? reader.readStringBytes() else {
                throw DocumentError(.badRequest, "'features' must be an array of strings", details: [.init("field", "features")])
            }
            for (known, feature) in Features.names where name.isEqual(to: known) { features.insert(feature) }
        }
        return features
    }

    private func respondToConnect(_ call: Call, _ session: Session, _ output: OutputBytes) {
        let lsn = engine.visibleLSN
        let mark = begin(.success, call, lsn: lsn, output)
        let optionalCount: Int = session.features.intersection([.opID, .restore]).rawValue.nonzeroBitCount
        output.writeMapHeader(16 + optionalCount + (membership.directory == nil ? 0 : 1))
        output.writeString("status")
        output.writeString("connected")
        output.writeString("server")
        output.writeString("NexaDB")
        output.writeString("version")
        output.writeString(membership.identity.version)
        output.writeString("authenticated")
        output.writeBool(true)
        output.writeString("username")
        output.writeString(session.principal?.user.name ?? (session.username.isEmpty ? "anonymous" : session.username))
        output.writeString("role")
        output.writeString((session.principal?.user.role ?? .admin).rawValue)
        output.writeString("node_id")
        output.writeString(membership.identity.id)
        output.writeString("role_in_cluster")
        output.writeString(membership.role)
        output.writeString("cluster_id")
        if let id = membership.settledClusterID { output.writeString(id) } else { output.writeNil() }
        output.writeString("leader")
        if let leader = policy.isClustered ? replicationState.leaderAddress : nil {
            output.writeString(leader)
        } else {
            output.writeNil()
        }
        output.writeString("epoch")
        output.writeUInt(engine.epoch)
        output.writeString("lsn")
        output.writeUInt(lsn)
        output.writeString("dialect")
        output.writeString(session.dialect.name)
        output.writeString("features")
        let names = Features.names.filter { session.features.contains($0.feature) }
        output.writeArrayHeader(names.count)
        for (name, _) in names { output.writeString(name) }
        output.writeString("max_frame")
        output.writeInt(policy.frameByteCountMax)
        output.writeString("durability")
        output.writeString(policy.durability == .disk ? "disk" : "os")
        if membership.directory != nil {
            output.writeString("directory")
            output.writeBool(true)
        }
        if session.features.contains(.opID) {
            output.writeString("op_id_window_s")
            output.writeInt(policy.operationWindowMilliseconds / 1_000)
        }
        if session.features.contains(.restore) {
            output.writeString("history")
            let epochs: [MessagePackValue] = engine.epochHistory.map { [.uint($0.epoch), .uint($0.firstLSN)] }
            MessagePackValue.map([.init("store", .string(engine.storeUUID.description)), .init("epochs", .array(epochs))])
                .encode(into: output)
        }
        output.endFrame(mark)
    }

    /// A handle for a database and collection, which need not exist yet.
    func bind(_ call: Call, _ session: inout Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        guard session.features.contains(.compact) else {
            throw DocumentError(.unsupported, "BIND needs the feature \"compact\" (CONNECT)")
        }
        guard let name = try fields.text(.collection), NameRules.isValidName(name) else {
            throw DocumentError.badName("collection")
        }
        var database = session.database
        if let named = try fields.text(.database), !named.isEmpty {
            guard NameRules.isValidName(named) else { throw DocumentError.badName("database") }
            database = Array(named)
        }
        let wanted = BoundCollection(database: database, name: Array(name))
        var handle = session.bound.firstIndex { $0.name == wanted.name && $0.database == wanted.database }
        if handle == nil {
            guard session.bound.count < Session.boundCountMax else {
                throw DocumentError(.tooLarge, "A connection has at most \(Session.boundCountMax) handles")
            }
            session.bound.append(wanted)
            handle = session.bound.count - 1
        }
        let mark = begin(.success, call, lsn: engine.visibleLSN, output)
        output.writeInt(handle ?? 0)
        output.endFrame(mark)
        return .responded(hold: 0, commitCount: 0)
    }

    func disconnect(_ call: Call, _ session: Session, _ output: OutputBytes) -> Outcome {
        let mark = begin(.success, call, lsn: engine.visibleLSN, output)
        output.writeMapHeader(1)
        output.writeString("status")
        output.writeString("goodbye")
        output.endFrame(mark)
        return .disconnect
    }

    func cancel() throws(DocumentError) -> Outcome {
        if let stream = try fields.count(.stream) { return .cancel(.stream(UInt64(stream))) }
        if let request = try fields.count(.requestID), let id = UInt32(exactly: request) { return .cancel(.request(id)) }
        throw DocumentError(.badRequest, "CANCEL requires 'stream' or 'request_id'", details: [.init("field", "stream")])
    }

    func cursorCredit() throws(DocumentError) -> Outcome {
        guard let stream = try fields.count(.stream) else {
            throw DocumentError(.badRequest, "Missing 'stream' field", details: [.init("field", "stream")])
        }
        return .credit(stream: UInt64(stream), chunkCount: min(try fields.count(.credit) ?? 1, 1_000_000))
    }
}
