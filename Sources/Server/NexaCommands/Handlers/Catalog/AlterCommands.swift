/// The ALTER and RENAME requests, and DESCRIBE_COLLECTION.

import NexaAccess
import NexaCluster
import NexaDirectory
import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaSettings
import NexaStorage
import NexaSystem
import NexaWire

struct AlterCommands: RequestHandler {
    let executor: Executor
    let storage: StorageMeters

    func alter(_ call: inout Call, _ payload: Bytes, _ session: Session) throws(DocumentError) -> Reply {
        _ = try fields.text(.database)
        let (database, collection): CollectionNames = fields.requestedNames(session)
        guard !collection.isEmpty else { throw DocumentError(RequestFields.missing(.collection)) }
        let name = CollectionName(database: database, collection: collection)
        try call.applyWriteConcern(fields, policy)
        let durability: Durability = try fields.catalogDurability(policy)
        func run(
            _ kind: IdempotencyRecord.Kind, _ subject: String, _ result: CollectionName, _ message: MessagePackValue,
            _ change: (OperationNote?) throws(DocumentError) -> LSN
        ) throws(DocumentError) -> Reply {
            let lsn: LSN = try IdempotentWriter(worker).changeCatalog(
                kind, database: database, collection: collection, index: subject, operation: try fields.idempotencyKey(),
                durability: durability, change)
            return Reply(
                ["database": .string(result.database), "collection": .string(result.collection), "message": message],
                committedAt: lsn)
        }
        switch call.type {
        case .renameCollection:
            let options: CollectionOptions = try CollectionOptions(fields, payload, known: ["to", "to_database", "drop_target"])
            let (target, replaces): (CollectionName, Bool) = try options.renameTarget(from: database)
            if !session.isUnlimited {
                try AccessCheck.authorize(
                    call.type, session.principal, needs: .write, in: .collection(target.database, target.collection))
            }
            try executor.checkDirectory(target.database, .createHere, &call)
            if session.hasLimits, target.database != database,
                let moved = catalog.view.collection(database: database, name: collection)
            {
                try executor.checkStorage(of: target.database, forMoving: moved)
            }
            return try run(.renameCollection, target.collection, target, "Collection renamed") { note throws(DocumentError) in
                try catalog.renameCollection(name, to: target, replacing: replaces, durability: durability, note: note)
            }
        case .alterCollection:
            let options: CollectionOptions = try CollectionOptions(fields, payload, known: CollectionOptions.settingFields)
            if options.isEmpty {
                throw DocumentError(.badRequest, "Missing 'validator' field or 'before_images': {} removes the validator")
            }
            return try run(.alterCollection, "", name, "Collection altered") { note throws(DocumentError) in
                try catalog.alterSettings(of: name, durability: durability, note: note) { current throws(DocumentError) in
                    try options.settings(replacing: current)
                }
            }
        default:
            guard let index = try fields.text(.name)?.text else { throw DocumentError(RequestFields.missing(.name)) }
            guard let seconds = try fields.count(.expireAfter) else { throw DocumentError(RequestFields.missing(.expireAfter)) }
            return try run(.alterIndex, index, name, "Index altered") { note throws(DocumentError) in
                try catalog.setExpireAfter(Int64(seconds), ofIndex: index, in: name, durability: durability, note: note)
            }
        }
    }

    func alterDatabase(_ call: inout Call, _ payload: Bytes) throws(DocumentError) -> Reply {
        let database: String = try fields.requiredDatabase()
        guard let given = fields.other("limits", in: payload, of: .alterDatabase), given.count <= 1_024,
            let value = try? MessagePackValue(decoding: given)
        else {
            throw DocumentError(.badRequest, "'limits' must be an object: {} removes them", details: [.init("field", "limits")])
        }
        let limits = try TenantLimits(requested: value)
        try call.applyWriteConcern(fields, policy)
        let lsn: LSN = try catalog.setLimits(limits, of: database, durability: try fields.catalogDurability(policy))
        if let byteCountMax = limits[.storedBytes] { _ = storage.size(of: database, limit: byteCountMax) }
        return Reply(["database": .string(database), "message": "Database altered"], committedAt: lsn)
    }

    func renameDatabase(_ call: inout Call, _ payload: Bytes) throws(DocumentError) -> Reply {
        let source: String = try fields.requiredDatabase()
        let (target, kind) = try CollectionOptions(fields, payload, known: ["to", "swap", "move_grants"]).databaseRename()
        try executor.checkDirectory(target, .createHere, &call)
        try call.applyWriteConcern(fields, policy)
        let durability: Durability = try fields.catalogDurability(policy)
        let lsn: LSN = try IdempotentWriter(worker).changeCatalog(
            .renameDatabase, database: source, index: "\(target) \(kind.name)", operation: try fields.idempotencyKey(),
            durability: durability
        ) { note throws(DocumentError) in
            try catalog.renameDatabase(source, to: target, kind, durability: durability, note: note)
        }
        if case .swap = kind { return Reply(["database": .string(target), "message": "Databases swapped"], committedAt: lsn) }
        let count: Int = catalog.view.users.all.count { !$0.grants(in: source).isEmpty }
        let left: String = count == 0 ? "" : "; \(count) \(count == 1 ? "user has" : "users have") grants on '\(source)'"
        return Reply(["database": .string(target), "message": .string("Database renamed" + left)], committedAt: lsn)
    }

    func describeCollection(_ call: inout Call, _ session: Session) throws(DocumentError) -> Reply {
        _ = try readPosition(&call)
        let options: MessagePackValue = try existingCollection(call, session).options
        return Reply(options, at: catalog.view.lsn, hold: catalog.view.lsn)
    }
}
