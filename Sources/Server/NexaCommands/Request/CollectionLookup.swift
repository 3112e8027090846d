/// Resolves the collection that a request names, by name or by BIND handle.

import NexaDocumentModel
import NexaDocuments
import NexaWire

extension Executor {
    /// The collection that the request names, by text or by handle; nil if there is none and `create` is false.
    func lookUpCollection(
        _ session: Session, create: Bool, missing: StaticString, transaction: Transaction?
    ) throws(DocumentError) -> Collection? {
        if session.features.contains(.compact), let handle = fields.collectionHandle {
            guard handle < UInt64(session.bound.count) else {
                throw DocumentError(
                    .badRequest, "Unknown handle \(handle): send BIND first", details: [.init("field", "collection")])
            }
            let bound = session.bound[Int(handle)]
            if fields.has(.database) { try checkDatabaseOfHandle(session) }
            return try bound.database.span.withUnsafeBytes { database throws(DocumentError) in
                try bound.name.span.withUnsafeBytes { name throws(DocumentError) in
                    try findCollection(database, name, create: create, transaction: transaction)
                }
            }
        }
        guard let name = try fields.text(.collection), !name.isEmpty else {
            throw DocumentError(.badRequest, "\(missing)", details: [.init("field", "collection")])
        }
        if let database = try fields.text(.database), !database.isEmpty {
            return try findCollection(database, name, create: create, transaction: transaction)
        }
        return try session.database.span.withUnsafeBytes { database throws(DocumentError) in
            try findCollection(database, name, create: create, transaction: transaction)
        }
    }

    /// The handle decides, so a `database` next to it must be its own.
    @inline(never)
    private func checkDatabaseOfHandle(_ session: Session) throws(DocumentError) {
        guard let named = try fields.text(.database), !named.isEmpty else { return }
        let bound: String = fields.requestedNames(session).database
        if !bound.utf8.elementsEqual(named) {
            throw DocumentError.badField(.database, "The handle is bound to the database '\(bound)': send BIND for another one")
        }
    }

    /// Collections are created in the work pool, since that takes a lock and may wait for memory.
    private func findCollection(_ database: Bytes, _ name: Bytes, create: Bool, transaction: Transaction?) throws(DocumentError)
        -> Collection?
    {
        if let known = worker.knownCollection(database: database, name: name, transaction: transaction) {
            collectionID = known.id
            return known
        }
        if !NameRules.isValidName(name) { throw DocumentError.badName("collection") }
        if !database.isEmpty, !NameRules.isValidName(database) { throw DocumentError.badName("database") }
        let found = try worker.collection(database: database, name: name, create: create && mayBlock, transaction: transaction)
        if found == nil && create && !mayBlock { throw .mustOffload }
        collectionID = found?.id ?? 0
        return found
    }
}
