/// The database, collection and key that a request names.

import NexaDocumentModel
import NexaDocuments
import NexaWire

typealias CollectionNames = (database: String, collection: String)

extension RequestFields {
    /// The key of the id in a field; nil when absent. Valid until the next call.
    @inline(__always)
    func key(_ field: RequestField) throws(DocumentError) -> Bytes? {
        if let text = shortString(field) { return text }
        guard let id: Bytes = raw(field) else { return nil }
        guard let key = DocumentKey.key(of: id, scratch: keyScratch) else {
            throw DocumentError.badField(field, "'\(field.name)' must be \(DocumentKey.types(unlike: id))")
        }
        return key
    }

    @inline(__always)
    func requiredKey(_ missing: StaticString) throws(DocumentError) -> Bytes {
        guard let key = try key(.key), !key.isEmpty else {
            throw DocumentError(.badRequest, "\(missing)", details: [.init("field", "key")])
        }
        guard key.count <= NameRules.keyByteCountMax else {
            throw DocumentError(
                .tooLarge, "A key must not exceed \(NameRules.keyByteCountMax) bytes",
                details: [.init("field", "key"), .init("limit", .int(Int64(NameRules.keyByteCountMax)))])
        }
        return key
    }

    /// Names of the request as text; for slow paths.
    func requestedNames(_ session: Session) -> CollectionNames {
        if let handle = collectionHandle, handle < UInt64(session.bound.count) {
            let bound = session.bound[Int(handle)]
            return (decoded(bound.database), decoded(bound.name))
        }
        return (
            requestedDatabase(session), ((try? text(.collection)) ?? nil).map { String(decoding: $0, as: UTF8.self) } ?? ""
        )
    }

    /// As in `requestedNames`.
    func databaseOfCollection(_ session: Session) -> String {
        guard let handle = collectionHandle, handle < UInt64(session.bound.count) else { return requestedDatabase(session) }
        return decoded(session.bound[Int(handle)].database)
    }

    /// The database of the request as text; for slow paths.
    func requestedDatabase(_ session: Session) -> String {
        if let name = (try? text(.database)) ?? nil, !name.isEmpty { return String(decoding: name, as: UTF8.self) }
        return decoded(session.database)
    }

    private func decoded(_ bytes: [UInt8]) -> String {
        bytes.isEmpty ? CatalogView.defaultDatabase : String(decoding: bytes, as: UTF8.self)
    }

    func requiredDatabase() throws(DocumentError) -> String {
        guard let name = try textOrName(.database), !name.isEmpty else {
            throw DocumentError(.badRequest, "Missing 'database' field", details: [.init("field", "database")])
        }
        return String(decoding: name, as: UTF8.self)
    }

    func requiredCollection(_ session: Session) throws(DocumentError) -> (database: String, name: String) {
        guard let name = try textOrName(.collection), !name.isEmpty else {
            throw DocumentError(.badRequest, "Missing 'collection' field", details: [.init("field", "collection")])
        }
        _ = try text(.database)
        return (requestedDatabase(session), String(decoding: name, as: UTF8.self))
    }

    /// Calls `body` with each string that a field of this name has in the operations of a batch.
    func eachOperation(field name: StaticString, _ body: (Bytes) -> Void) {
        guard let list: Bytes = raw(.operations), MessagePackReader(list).nextKind == .array else { return }
        var operations = ElementWalk(list)
        while let operation = operations.next() {
            guard var walk = FieldWalk(operation) else { continue }
            while walk.next() { if walk.isNamed(name), let text = walk.value.textBytes { body(text) } }
        }
    }
}
