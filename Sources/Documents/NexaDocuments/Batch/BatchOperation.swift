import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// One entry of a batch's `operations`, read from its map.
///
///     {op: "create" | "put" | "update" | "delete", collection?, data? | document?, updates?,
///      key? | document_id? | _id? | id?, upsert?, if_match?, filters? | filter? | query?, created_at?}
///     {op: "create", collection?, stored}
///
/// As in a request, a field that would be ignored is refused, unless it is nil or `comment`.
struct BatchOperation {
    private(set) var operation: BatchItem.Operation?
    private(set) var collection = UnsafeRawBufferPointer.none
    private(set) var key = UnsafeRawBufferPointer.none
    /// Must be the database of the batch; no bytes: it is not named.
    private(set) var database = UnsafeRawBufferPointer.none
    /// The document of create and put.
    private(set) var data = UnsafeRawBufferPointer.none
    private(set) var updates = UnsafeRawBufferPointer.none
    /// The field `upsert`: whether a missing document is created. Nil: a put creates it, an update does not.
    private(set) var upserts: Bool?
    private(set) var ifMatch: Revision?
    /// The guard (see `BatchGuard`); no bytes: there is none.
    private(set) var filter = UnsafeRawBufferPointer.none
    /// The value of `created_at`, which stands for the document's `_created_at`; no bytes: none.
    private(set) var createdAt: UnsafeRawBufferPointer = .none

    /// `data` is a document as it was stored, with its `_id` and timestamps.
    private(set) var isStored: Bool = false

    /// Reads the map. BAD_REQUEST names the field at fault. `key` may lie in `scratch`.
    init(_ bytes: UnsafeRawBufferPointer, scratch: UnsafeMutableRawPointer) throws(DocumentError) {
        guard var walk = FieldWalk(bytes) else { throw Self.bad("op", "An operation must be an object with 'op'") }
        var keyValue = UnsafeRawBufferPointer.none
        while walk.next() {
            var reader = MessagePackReader(walk.value)
            if walk.isNamed("op") {
                guard let text = try? reader.readStringBytes(), let known = Self.operation(named: text) else {
                    throw Self.bad("op", "'op' must be one of create, put, update, delete")
                }
                operation = known
            } else if walk.isNamed("collection") {
                guard let text = try? reader.readStringBytes() else {
                    throw Self.bad("collection", "'collection' must be a string")
                }
                collection = text
            } else if walk.isNamed("key") || walk.isNamed("document_id") || walk.isNamed("_id") || walk.isNamed("id") {
                try Self.set(&keyValue, to: walk.value, "key")
                guard let given = DocumentKey.key(of: walk.value, scratch: scratch) else {
                    throw Self.bad("key", "A key must be \(DocumentKey.types(unlike: walk.value))")
                }
                key = given
            } else if walk.isNamed("data") || walk.isNamed("document") {
                if !reader.readNilIfPresent() { try Self.set(&data, to: walk.value, "data") }
            } else if walk.isNamed("updates") {
                if !reader.readNilIfPresent() { updates = walk.value }
            } else if walk.isNamed("upsert") {
                guard let flag = try? reader.readBool() else { throw Self.bad("upsert", "'upsert' must be true or false") }
                upserts = flag
            } else if walk.isNamed("if_match") {
                guard let lsn = try? reader.readUInt64() else {
                    throw Self.bad("if_match", "'if_match' must be a document's _rev")
                }
                ifMatch = lsn
            } else if walk.isNamed("filters") || walk.isNamed("filter") || walk.isNamed("query") {
                if reader.readNilIfPresent() { continue }
                guard reader.nextKind == .map else { throw Self.bad("filters", "'filters' must be an object") }
                guard filter.isEmpty else {
                    throw Self.bad("filters", "An operation takes one of 'filters', 'filter' and 'query'")
                }
                filter = walk.value
            } else if reader.readNilIfPresent() || walk.isNamed("comment") {
                continue
            } else if walk.isNamed("created_at") {
                createdAt = walk.value
            } else if walk.isNamed("stored") {
                guard let bytes = try? reader.readBinBytes(), Self.isStoredDocument(bytes) else {
                    throw Self.bad("stored", "'stored' must be the bytes of a stored document")
                }
                try Self.set(&data, to: bytes, "data")
                isStored = true
            } else if walk.isNamed("database"), let text = try? reader.readStringBytes() {
                database = text
            } else if walk.isNamed("collation") {
                if try !Collation(request: walk.value).isBinary {
                    throw Collation.refusal("is not supported in an operation of a batch")
                }
            } else {
                let name: String = printable(String(decoding: walk.name.prefix(256), as: UTF8.self), characterCountMax: 64)
                throw Self.bad(name, "An operation takes no '\(name)'")
            }
        }
        guard operation != nil else { throw Self.bad("op", "An operation must be an object with 'op'") }
        if operation == .update {
            if !data.isEmpty { try Self.set(&updates, to: data, "data") }
        } else if !updates.isEmpty {
            throw Self.bad("updates", "Only 'update' takes 'updates'")
        }
        if !createdAt.isEmpty, operation != .create { throw Self.bad("created_at", "Only 'create' takes 'created_at'") }
        if isStored, operation != .create || !createdAt.isEmpty {
            throw Self.bad("stored", "Only 'create' takes 'stored', and then no 'created_at'")
        }
        if operation == .create {
            if !filter.isEmpty { throw Self.unapplied("filters", "create") }
            if ifMatch != nil { throw Self.unapplied("if_match", "create") }
            if upserts == true { throw Self.unapplied("upsert", "create") }
        } else if operation == .delete {
            if upserts == true { throw Self.unapplied("upsert", "delete") }
            if !data.isEmpty { throw Self.unapplied("data", "delete") }
        }
    }

    /// The bytes come as a bin, so that the levels of the request do not count toward their depth.
    static func isStoredDocument(_ bytes: UnsafeRawBufferPointer) -> Bool {
        guard payloadIsValid(bytes, depthMax: DocumentSplice.storedDepthMax), let layout = StoredLayout(bytes) else {
            return false
        }
        return [layout.createdAtOffset, layout.updatedAtOffset].allSatisfy {
            TimestampFormatter.isCanonical(UnsafeRawBufferPointer(rebasing: bytes[$0...].prefix(TimestampFormatter.byteCount)))
        }
    }

    /// Refuses a second, different value under a synonym.
    @inline(__always)
    private static func set(
        _ field: inout UnsafeRawBufferPointer, to value: UnsafeRawBufferPointer, _ name: StaticString
    ) throws(DocumentError) {
        guard field.isEmpty || field.elementsEqual(value) else {
            throw bad("\(name)", "'\(name)' and a synonym have different values: send one of them")
        }
        field = value
    }

    /// Throws if the operation names another database than the one that it would write to.
    func checkDatabase(of request: BatchRequest) throws(DocumentError) {
        let own: String = (collection.isEmpty ? request.collection?.database : nil) ?? request.databaseName
        guard !own.utf8.elementsEqual(database) else { return }
        throw Self.bad("database", "All operations of a batch write to its database, '\(own)': send one batch for each database")
    }

    private static func unapplied(_ field: String, _ operation: String) -> DocumentError {
        bad(field, "'\(operation)' takes no '\(field)'")
    }

    private static func operation(named text: UnsafeRawBufferPointer) -> BatchItem.Operation? {
        switch text.count {
        case 3 where areEqual(text, named: "put"): .put
        case 6 where areEqual(text, named: "create"): .create
        case 6 where areEqual(text, named: "update"): .update
        case 6 where areEqual(text, named: "delete"): .delete
        default: nil
        }
    }

    private static func areEqual(_ text: UnsafeRawBufferPointer, named name: StaticString) -> Bool {
        NexaDocumentModel.areEqual(text, UnsafeRawBufferPointer(start: name.utf8Start, count: name.utf8CodeUnitCount))
    }

    static func bad(_ field: String, _ message: String) -> DocumentError {
        DocumentError(.badRequest, message, details: [.init("field", .string(field))])
    }
}
