import NexaAccess
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// OPEN_CHANNEL, CHANNEL_WRITE, DROP_CHANNEL and LIST_CHANNELS. Each write can be repeated without
/// harm, so none takes an `op_id`.
struct ChannelCommands: RequestHandler {
    let executor: Executor
    let tenants: TenantLimiter

    private static let missingCollection: StaticString = "Missing 'collection' field"
    /// An empty MessagePack array, which is never freed or changed.
    nonisolated(unsafe) private static let noItems: Bytes = {
        let bytes = UnsafeMutableRawBufferPointer.allocate(byteCount: 1, alignment: 1)
        bytes[0] = 0x90
        return Bytes(bytes)
    }()

    func open(_ call: inout Call, _ session: Session) throws(DocumentError) -> Reply {
        let name: String = try channelName()
        try call.applyWriteConcern(fields, policy)
        let options: WriteOptions = try writeOptions(call, session)
        guard let collection = try collection(call, session, create: true, missing: Self.missingCollection) else {
            preconditionFailure("the work pool creates a collection")
        }
        if ToolChannel.isName(name.utf8) { try evictToolChannels(of: collection, for: name, options) }
        let opened: ChannelWriter.Result = try ChannelWriter(worker).open(name, of: collection, options)
        let entries: [MessagePackValue.Entry] = Self.describe(name, of: collection, opened.record)
        return Reply(.map(entries + [.init("owner", .uint(opened.record.owner))]), committedAt: opened.lsn)
    }

    /// Makes room for `name` by dropping the tools' channels that were written least recently.
    private func evictToolChannels(of collection: Collection, for name: String, _ options: WriteOptions) throws(DocumentError) {
        var others: [(updatedAt: Int64, name: String)] = []
        try ChannelScan(engine).each(of: collection.id, at: engine.appliedLSN) { _, other, record in
            if ToolChannel.isName(other.utf8), other != name { others.append((record.updatedAt, other)) }
        }
        for other in others.sorted(by: { $0.updatedAt > $1.updatedAt }).dropFirst(ToolChannel.countMax - 1) {
            _ = try ChannelWriter(worker).drop(other.name, of: collection, options)
        }
    }

    func drop(_ call: inout Call, _ session: Session) throws(DocumentError) -> Reply {
        let name: String = try channelName()
        try call.applyWriteConcern(fields, policy)
        let options: WriteOptions = try writeOptions(call, session)
        var lsn: LSN?
        if let collection = try collection(call, session, create: false, missing: Self.missingCollection) {
            lsn = try ChannelWriter(worker).drop(name, of: collection, options)
        }
        let names: CollectionNames = fields.requestedNames(session)
        let response: MessagePackValue = [
            "database": .string(names.database), "collection": .string(names.collection), "name": .string(name),
            "dropped": .bool(lsn != nil),
        ]
        return Reply(response, committedAt: lsn ?? engine.appliedLSN)
    }

    func write(_ call: inout Call, _ payload: Bytes, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        if !mayBlock && payload.count > BatchWriteCommand.inlineBatchByteCountMax { throw .mustOffload }
        try checkPressure()
        let batch: ChannelBatch = try batch(in: payload)
        let (documents, operations) = (try array(.documents), try array(.operations))
        guard documents == nil || operations == nil else {
            throw DocumentError.badField(.operations, "A batch takes 'documents' or 'operations', not both")
        }
        let collection: Collection? = try collection(call, session, create: false, missing: Self.missingCollection)
        try call.applyWriteConcern(fields, policy)
        let database = Array(fields.requestedNames(session).database.utf8)
        let result: ChannelWriter.Result = try database.span.withUnsafeBytes { database throws(DocumentError) in
            var request = BatchRequest(
                items: operations.map { .operations($0) } ?? .documents(documents ?? Self.noItems), database: database,
                collection: collection)
            request.options = try writeOptions(call, session)
            request.takesStored = session.mayRestore(into: database)
            return try ChannelWriter(worker).write(batch, request)
        }
        let entries: [MessagePackValue.Entry] = Self.progress(result.record) + [.init("repeated", .bool(result.isRepeated))]
        let mark: FrameMark = begin(.success, call, lsn: result.lsn, output)
        output.writeMapHeader(entries.count + (result.errors.isEmpty ? 0 : 1))
        for entry in entries {
            entry.key.encode(into: output)
            entry.value.encode(into: output)
        }
        if !result.errors.isEmpty {
            let start: Int = output.byteCount
            output.writeString("errors")
            result.errors.encode(into: output)
            // The batch is committed, so its response must reach the client. The dead letters have all.
            if isTooLarge(mark, output) {
                output.truncate(to: start)
                output.writeString("errors")
                [BatchItemError]().encode(into: output)
            }
        }
        end(mark, session, output)
        return .responded(hold: result.lsn, commitCount: 1)
    }

    func list(_ call: inout Call, _ payload: Bytes, _ session: Session) throws(DocumentError) -> Reply {
        if let named = try fields.text(.database), !named.isEmpty, !NameRules.isValidName(named) { throw .badName("database") }
        let isAll: Bool = try fields.otherFlag("all_databases", in: payload, of: .listChannels) ?? false
        if !isAll, !session.isUnlimited {
            let (database, name): CollectionNames = fields.requestedNames(session)
            try AccessCheck.authorize(
                .listChannels, session.principal, needs: .read,
                in: name.isEmpty ? .anyCollection(of: database) : .collection(database, name))
        }
        if !isAll, session.hasLimits { try tenants.countConnection(session, in: fields.requestedNames(session).database) }
        let (limit, lsn): (Int, LSN) = (try fields.count(.limit) ?? .max, try readPosition(&call))
        var only: UInt32?
        if fields.raw(.collection) != nil {
            if isAll { throw DocumentError.badField(.collection, "'collection' does not apply with 'all_databases'") }
            only = try collection(call, session, create: false, missing: Self.missingCollection)?.id ?? KeySpace.catalogID
        }
        let (view, database): (CatalogView, String) = (catalog.view, fields.requestedNames(session).database)
        var (channels, count, byteCount): ([MessagePackValue], Int, Int) = ([], 0, 0)
        try ChannelScan(engine).each(of: only, at: lsn) { (id, name, record) throws(DocumentError) in
            guard let collection = view.collection(id: id),
                isAll || collection.database == database, session.visibility.shows(CollectionName(collection))
            else { return }
            count += 1
            guard channels.count < limit else { return }
            channels.append(.map(Self.describe(name, of: collection, record)))
            byteCount += channels[channels.count - 1].encoded().count
            if byteCount + 64 > policy.frameByteCountMax { throw .resultTooLarge(policy.frameByteCountMax) }
        }
        return Reply(["channels": .array(channels), "count": .int(Int64(count))], at: lsn, hold: lsn)
    }

    private static func describe(_ name: String, of collection: Collection, _ record: ChannelRecord) -> [MessagePackValue.Entry] {
        collection.nameFields + [.init("name", .string(name))] + progress(record)
            + [.init("updated_at", .double(Double(record.updatedAt) / 1e6))]
    }

    private static func progress(_ record: ChannelRecord) -> [MessagePackValue.Entry] {
        [
            .init("source_offset", record.offset.map { .string($0) } ?? .null), .init("sequence", .uint(record.sequence)),
            .init("written", .uint(record.writtenCount)), .init("rejected", .uint(record.rejectedCount)),
        ]
    }

    private func channelName() throws(DocumentError) -> String {
        guard let name = try fields.text(.name) else { throw DocumentError(RequestFields.missing(.name)) }
        guard NameRules.isValidChannelName(name) else {
            throw DocumentError.badField(
                .name,
                "A channel name must be 1 to \(NameRules.nameByteCountMax) letters, digits, _ . or -")
        }
        return name.text
    }

    private func array(_ field: RequestField) throws(DocumentError) -> Bytes? {
        try RequestFields.reading { () throws(WireError) in try fields.array(field) }
    }

    private func batch(in payload: Bytes) throws(DocumentError) -> ChannelBatch {
        func bad(_ field: String, _ rule: String) -> DocumentError {
            DocumentError(.badRequest, "'\(field)' \(rule)", details: [.init("field", .string(field))])
        }
        var (owner, sequence, offset, deadLetters, rejected): (UInt64?, UInt64?, Bytes?, Bytes?, Bytes) =
            (nil, nil, nil, nil, .none)
        var recordSizes: Bytes = .none
        var reportsAllErrors: Bool = false
        try fields.eachOther(in: payload) { (name, value) throws(DocumentError) in
            var reader = MessagePackReader(value)
            if reader.readNilIfPresent() { return }
            if name.isEqual(to: "owner") {
                owner = try? reader.readUInt64()
            } else if name.isEqual(to: "sequence") {
                sequence = try? reader.readUInt64()
            } else if name.isEqual(to: "source_offset") {
                offset = value.textBytes
            } else if name.isEqual(to: "dead_letters") {
                deadLetters = value.textBytes
                guard deadLetters.map(NameRules.isValidName) == true else {
                    throw bad("dead_letters", "must be the name of a collection")
                }
            } else if name.isEqual(to: "all_errors") {
                guard let flag = try? reader.readBool() else { throw bad("all_errors", "must be a boolean") }
                reportsAllErrors = flag
            } else if name.isEqual(to: "record_sizes") {
                guard reader.nextKind == .array else { throw bad("record_sizes", "must be an array of numbers") }
                recordSizes = value
            } else if name.isEqual(to: "rejected") {
                guard let count = try? reader.readArrayHeader(), count <= BatchRequest.itemCountMax else {
                    throw bad("rejected", "must be an array of at most \(BatchRequest.itemCountMax) records")
                }
                if count > 0 { rejected = value }
            }
        }
        guard let owner else { throw bad("owner", "must be the number that OPEN_CHANNEL returned") }
        guard let sequence, sequence > 0 else { throw bad("sequence", "must be the number of the batch, from 1") }
        guard let offset, offset.count <= ChannelRecord.offsetByteCountMax else {
            throw bad("source_offset", "must be a string of at most \(ChannelRecord.offsetByteCountMax) bytes")
        }
        if !rejected.isEmpty, deadLetters == nil { throw bad("rejected", "does not apply without 'dead_letters'") }
        if reportsAllErrors, deadLetters != nil { throw bad("all_errors", "does not apply with 'dead_letters'") }
        var batch = ChannelBatch(
            name: try channelName(), owner: owner, sequence: sequence, offset: offset.text, deadLetters: deadLetters?.text,
            rejected: rejected)
        batch.recordSizes = recordSizes
        batch.reportsAllErrors = reportsAllErrors
        return batch
    }
}
