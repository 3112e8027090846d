// Decides which requests are audited, and describes them. The connection adds the address and the
// result, which long work knows only later.

import NexaAccess
import NexaDocumentModel
import NexaDocuments
import NexaSettings
import NexaTelemetry
import NexaWire

/// When a request is audited. A denial always is. Tests/e2e/test_audit.py holds the manual's table
/// against the request table.
private enum AuditRule {
    case always
    /// If it names one of `audit-collections`.
    case chosen
    /// It ends a transaction, which may have touched one.
    case outcome
    case exempt

    init(_ type: MessageType) {
        switch type {
        case .createUser, .alterUser, .changePassword, .deleteUser, .createDatabase, .dropDatabase, .createCollection,
            .alterCollection, .renameCollection, .dropCollection, .createIndex, .alterIndex, .dropIndex, .buildHNSWIndex,
            .materialize, .compact, .killOperation, .snapshotBegin, .snapshotDone, .createConsumer, .dropConsumer,
            .dropChannel, .alterDatabase, .renameDatabase, .adoptDatabase, .detachAccounts, .updateAccountCopy:
            self = .always
        case .commit, .abort: self = .outcome
        case .connect, .disconnect, .ping, .bind, .cancel, .cursorCredit, .unsubscribeChanges, .begin, .status, .listOperations,
            .slowQueries, .collectionLoad, .listUsers, .listDatabases, .listCollections, .describeCollection, .listIndexes,
            .collectionStats, .getDatabaseStats, .snapshotGet, .snapshotHash, .advanceConsumer, .listConsumers,
            .listChannels, .leaseSnapshot:
            self = .exempt
        // The steps that copy are as many as a move's chunks, and its begin grants them.
        case .moveOutSchema, .moveOutScan, .moveOutLog, .moveInSchema, .moveInIndexes, .moveInWrite, .moveInHash: self = .exempt
        // A new request is audited unless it is added above.
        default: self = type.isMoveStep ? .always : .chosen
        }
    }
}

extension MessageType {
    /// Its audit record is synced before its response. These requests are rare, and run on threads
    /// that may block.
    package var syncsAuditRecord: Bool { place == .pool && AuditRule(self) == .always }
}

extension Executor {
    /// The fields that a record of a change shows, by their names there. None holds a secret.
    private static let shownFields: [(field: StaticString, name: String)] = [
        ("username", "account"), ("role", "role"), ("databases", "databases"), ("all_databases", "all_databases"),
        ("new_api_key", "new_api_key"),
        ("api_key_ttl_s", "api_key_ttl_s"), ("api_key_overlap_s", "api_key_overlap_s"), ("name", "name"), ("to", "to"),
        ("to_database", "to_database"), ("drop_target", "drop_target"), ("drop_database", "drop_database"), ("keys", "keys"),
        ("unique", "unique"), ("expire_after", "expire_after"), ("validator", "validator"),
        ("validation_level", "validation_level"), ("before_images", "before_images"), ("operation", "operation"),
        ("limits", "limits"), ("swap", "swap"), ("move_grants", "move_grants"), ("cluster", "cluster"),
    ]
    /// The fields by which a batch or a stage names another collection.
    private static let collectionFields: Set<String> = outputFields.union(["collection", "from", "$unionWith"])
    private static let outputFields: Set<String> = ["coll", "into", "$merge", "$out"]

    /// The record of the request just executed, while its payload is alive; nil if it is not audited.
    /// `changedCatalog`: a write that may have created a collection or a database.
    package func auditRecord(
        _ type: MessageType, _ payload: UnsafeRawBufferPointer, _ session: Session, changedCatalog: Bool = false
    ) -> AuditRecord? {
        let rule = AuditRule(type)
        let isDenied: Bool = errorCode == .forbidden || errorCode == .unauthenticated
        let beginsRestore: Bool = type == .connect && session.features.contains(.restore)
        let isSelected: Bool = isAudited(type, payload, session)
        guard isDenied || changedCatalog || beginsRestore || isSelected else { return nil }
        var record = AuditRecord(type.name, user: session.principal?.user.name)
        // A stranger's payload has not even been validated.
        guard errorCode != .unauthenticated else { return record }
        (record.database, record.collection) = target(of: type, session)
        if rule == .always {
            for (field, name) in Self.shownFields { findValue(field, in: payload).map { record.add(name, raw: $0) } }
            if type == .updateAccountCopy, errorCode == nil { describeUpdate(in: payload, &record) }
            if findValue("new_password", in: payload) != nil { record.details.append(.init("new_password", true)) }
        } else if changedCatalog {
            record.details.append(.init("catalog_changed", true))
        }
        if rule == .chosen,
            let key = fields.raw(.key) ?? (type == .create && isSelected ? fields.raw(.data).flatMap(Self.id) : nil)
        {
            record.add("key", raw: key)
        }
        if type == .batchWrite || type == .channelWrite, isSelected { describeBatch(in: &record) }
        if let number = transactionNumber { record.details.append(.init("txn", .uint(number))) }
        if beginsRestore { record.details.append(.init("restore", true)) }
        if let database = record.database {
            // Only names of collections, so that no value of a document is shown. The chosen ones come first.
            let outputs: Set<String> = type == .materialize ? otherCollections(type, payload, in: Self.outputFields) : []
            let others: [String] = otherCollections(type, payload).filter {
                outputs.contains($0) || catalog.view.collection(database: database, name: $0) != nil
            }.sorted()
            let isChosen: (String) -> Bool = {
                self.telemetry.audit?.collections.includes(database: database, collection: $0) == true
            }
            let shown: [String] = others.filter(isChosen) + others.filter { !isChosen($0) }
            if !shown.isEmpty { record.details.append(.init("collections", .array(shown.prefix(64).map { .string($0) }))) }
        }
        return record
    }

    private func describeUpdate(in payload: Bytes, _ record: inout AuditRecord) {
        guard let update = (try? MessagePackValue(decoding: payload))?["change"]?["update"] else { return }
        record.details.append(.init("account", update["account"]?["name"] ?? .null))
        for name in ["action", "parts"] { record.details.append(.init(name, update[name] ?? .null)) }
    }

    private static func id(of document: Bytes) -> Bytes? { findValue("_id", in: document) }

    /// Adds the number of operations of each kind, and the first keys that the request gives.
    private func describeBatch(in record: inout AuditRecord) {
        let (kinds, operations): ([StaticString], Bytes?) = (["create", "put", "update", "delete"], fields.raw(.operations))
        guard let list = operations ?? fields.raw(.documents) else { return }
        var (items, counts): (ElementWalk, [Int64]) = (ElementWalk(list), kinds.map { _ in 0 })
        var (keys, room): ([MessagePackValue], Int) = ([], AuditRecord.valueByteCountMax)
        while let item = items.next() {
            let name: Bytes? = operations == nil ? nil : findValue("op", in: item)?.textBytes
            if let kind = operations == nil ? 0 : kinds.firstIndex(where: { name?.isEqual(to: $0) == true }) { counts[kind] += 1 }
            guard room > 0,
                let key = operations == nil
                    ? Self.id(of: item) : findValue("key", in: item) ?? findValue("data", in: item).flatMap(Self.id)
            else { continue }
            room -= key.count
            if room >= 0, let value = try? MessagePackValue(decoding: key) { keys.append(value) }
        }
        for (kind, count) in zip(kinds, counts) where count > 0 { record.details.append(.init("\(kind)", .int(count))) }
        if !keys.isEmpty { record.details.append(.init("keys", .array(keys))) }
    }

    /// With `audit-required`, nothing that needs a record is done while the log cannot take it.
    @inline(never)
    func requireAuditLog(_ type: MessageType, _ payload: Bytes, _ session: Session) throws(DocumentError) {
        guard telemetry.audit?.isFailing == true, type != .abort, isAudited(type, payload, session) else { return }
        throw DocumentError(
            .overloaded, "The audit log cannot be written, and audit-required is true", details: [.init("retryable", .bool(true))]
        )
    }

    private func isAudited(_ type: MessageType, _ payload: Bytes, _ session: Session) -> Bool {
        guard let chosen = telemetry.audit?.collections else { return false }
        switch AuditRule(type) {
        case .always: return true
        case .exempt: return false
        case .outcome: return !chosen.isEmpty
        case .chosen:
            guard !chosen.isEmpty else { return false }
            let (database, collection) = target(of: type, session)
            // A batch without a collection names one in each operation.
            return ((collection != nil || type != .batchWrite) && chosen.includes(database: database, collection: collection))
                || otherCollections(type, payload).contains { chosen.includes(database: database, collection: $0) }
        }
    }

    /// What the request names. Nil: all, or none.
    private func target(of type: MessageType, _ session: Session) -> (database: String?, collection: String?) {
        let names: CollectionNames = fields.requestedNames(session)
        let collection: String? = names.collection.isEmpty ? nil : names.collection
        let hasDatabase: Bool = ((try? fields.text(.database)) ?? nil)?.isEmpty == false
        switch type {
        case .connect, .createUser, .alterUser, .changePassword, .deleteUser, .listUsers, .killOperation, .snapshotBegin,
            .snapshotGet, .snapshotDone, .snapshotHash, .begin, .commit, .abort:
            return (nil, nil)
        case .createDatabase, .dropDatabase: return (try? fields.requiredDatabase(), nil)
        case .createCollection, .dropCollection: return (names.database, (try? fields.requiredCollection(session))?.name)
        case .subscribeChanges, .compact: return (hasDatabase || collection != nil ? names.database : nil, collection)
        case .getVectors: return (names.database, nil)
        default: return (names.database, collection)
        }
    }

    /// The names in a pipeline or in the operations of a batch. A document's own field of such a name
    /// counts too, so there may be a record too many, but none is missing.
    private func otherCollections(_ type: MessageType, _ payload: Bytes, in names: Set<String> = collectionFields) -> Set<String>
    {
        var found: Set<String> = []
        if type == .channelWrite, let name = findValue("dead_letters", in: payload)?.textBytes, NameRules.isValidName(name) {
            found.insert(name.text)
        }
        let isBatch: Bool = type == .batchWrite || type == .channelWrite
        guard let value = fields.raw(.pipeline) ?? (isBatch ? fields.raw(.operations) : nil) else { return found }
        var (reader, previous): (MessagePackReader, Bytes?) = (MessagePackReader(value), nil)
        while let kind = reader.nextKind {
            if kind == .map || kind == .array {
                guard (try? kind == .map ? reader.readMapHeader() : reader.readArrayHeader()) != nil else { break }
                previous = nil
                continue
            }
            guard let next = try? reader.readRawValue() else { break }
            if let name = next.textBytes, let field = previous, field.count <= 10, NameRules.isValidName(name),
                names.contains(field.text)
            {
                found.insert(name.text)
            }
            previous = next.textBytes
        }
        return found
    }
}
