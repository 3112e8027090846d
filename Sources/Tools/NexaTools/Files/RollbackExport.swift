import ArgumentParser
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWAL
import NexaWire

/// `nexadb rollback export DIR`.
struct RollbackExport: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "export", abstract: "Print the writes that were rolled back, as JSON Lines.",
        discussion: """
            Without options it prints every write in log order, with its database, collection and id.

            With --collection it prints the last version of each document of that collection, as input for `nexadb import`. An import \
            cannot delete: --deletes prints the documents whose last write was a delete, as statements for `nexadb shell`. The cluster \
            may hold newer versions of these documents, so review the output before you apply it.

            EXAMPLES
              nexadb rollback export ./data
              nexadb rollback export ./data --collection orders > orders.jsonl
              nexadb import orders orders.jsonl --mode replace
              nexadb rollback export ./data --collection orders --deletes | nexadb shell

            EXIT CODES  0 done, 1 a file is damaged, 2 it cannot be read, 3 no write to that collection was rolled back.
            """)

    @Argument(help: "The data directory of the node.") var directory: String
    @Option(help: "Only this file.") var file: String?
    @Option(help: "Print the documents of this collection, for `nexadb import`.") var collection: String?
    @Option(help: "Database of that collection. (default: default)") var database: String?
    @Flag(help: "With --collection: print its deletes instead, for `nexadb shell`.") var deletes: Bool = false
    @Flag(help: "Print every log operation by its storage key, internal ones included, as `nexadb dump` does.")
    var raw: Bool = false

    func validate() throws {
        if collection == nil && (deletes || database != nil) {
            throw ValidationError("--deletes and --database need --collection")
        }
        if collection != nil && raw { throw ValidationError("--raw and --collection are mutually exclusive") }
    }

    func run() throws {
        defer { Console.sync() }
        if raw { return try printOperations() }
        guard let collection else { return try printWrites() }
        try printCollection(CollectionName(database: database ?? "default", collection: collection))
    }

    // MARK: Every write

    private func printWrites() throws {
        func text(_ value: String?) -> MessagePackValue { value.map { .string($0) } ?? .null }
        try visitWrites { write, operation, header in
            var fields: [MessagePackValue.Entry] = Self.position(header)
            switch write {
            case .document(let name, let id, let document):
                fields += [
                    .init("op", .string(EntryText.name(operation.kind))), .init("database", text(name?.database)),
                    .init("collection", text(name?.collection)), .init("id", id.value),
                    .init("key", .string(EntryText.key(operation.key))),
                ]
                if let document { fields.append(.init("document", document)) }
            case .catalog(let op, let database, let collection, let name):
                fields += [.init("op", .string(op)), .init("database", text(database)), .init("collection", text(collection))]
                if let name { fields.append(.init("name", .string(name))) }
            }
            Console.say(JSONText.write(.map(fields)))
        }
    }

    private func printOperations() throws {
        try RollbackFiles(directory: directory, only: file).visit { _, read throws(StorageError) in
            _ = try read { record, payload in
                let position: [MessagePackValue.Entry] = Self.position(record.header)
                guard record.header.type != .epochStart else {
                    return Console.say(JSONText.write(.map(position + [.init("op", .string("epoch_start"))])))
                }
                var operations = BatchCursor(payload)
                while let operation = try? operations.next() {
                    let fields = EntryText.entry(kind: operation.kind, key: operation.key, value: operation.value, lsn: nil)
                    Console.say(JSONText.write(.map(position + fields)))
                }
            }
        }
    }

    private static func position(_ header: RecordHeader) -> [MessagePackValue.Entry] {
        [.init("lsn", .int(Int64(clamping: header.lsn))), .init("epoch", .int(Int64(clamping: header.epoch)))]
    }

    // MARK: One collection

    /// An import writes in no fixed order, so each id is printed once. The first pass finds the last
    /// write of each id and checks the files; memory grows with the ids, not with the documents.
    private func printCollection(_ wanted: CollectionName) throws {
        // By bytes: as strings, ids that differ only in their Unicode normalization would be equal.
        var lastWrite: [[UInt8]: Int] = [:]
        var collections: Set<CollectionName> = []
        var number: Int = 0
        try visitWrites { write, _, _ in
            number += 1
            switch write {
            case .document(let name?, let id, _):
                collections.insert(name)
                if name == wanted { lastWrite[id.bytes] = number }
            case .catalog("drop_collection", wanted.database?, wanted.collection?, _):
                Console.note("a drop of the collection was rolled back; the writes before it are omitted")
                collections.insert(wanted)
                lastWrite.removeAll()
            default: break
            }
        }
        guard collections.contains(wanted) else {
            let names: [String] = collections.map { "\($0.database).\($0.collection)" }.sorted()
            Console.complain(
                "no write to \(wanted.database).\(wanted.collection) was rolled back"
                    + (names.isEmpty ? "" : "; there are writes to \(names.joined(separator: ", "))"))
            throw ToolExit.notFound
        }
        var omittedCount: UInt64 = 0
        number = 0
        try visitWrites(warns: false) { write, _, _ in
            number += 1
            guard case .document(wanted?, let id, let document) = write, lastWrite[id.bytes] == number else { return }
            switch (document, deletes) {
            case (let document?, false): Console.say(Self.importLine(document))
            case (nil, true): Console.say(Self.deleteStatement(id, in: wanted))
            case (nil, false): omittedCount += 1
            case (_?, true): break
            }
        }
        if omittedCount > 0 { Console.note("deletes omitted: \(Console.grouped(omittedCount)); --deletes prints them") }
    }

    /// In the style of `nexadb export`, which an import reads back unchanged.
    private static func importLine(_ document: MessagePackValue) -> String {
        let output = OutputBytes()
        do {
            try document.encoded().withUnsafeBytes { try JSONText.write($0, into: output, style: .file) }
        } catch {
            preconditionFailure("a decoded value is valid MessagePack: \(error)")
        }
        return String(decoding: output.bytes, as: UTF8.self)
    }

    /// By filter, because a DELETE of a missing document would end the script.
    private static func deleteStatement(_ id: DocumentKey, in name: CollectionName) -> String {
        let request: MessagePackValue = [
            "database": .string(name.database), "collection": .string(name.collection), "filters": ["_id": id.value],
        ]
        return "DELETE_BY_FILTER " + importLine(request)
    }

    // MARK: Reading

    private func visitWrites(
        warns: Bool = true, _ body: @escaping (RolledBackWrites.Write, NexaStorage.BatchOperation, RecordHeader) -> Void
    ) throws {
        let fileSystem = PosixFileSystem()
        var unnamedCount: UInt64 = 0
        try RollbackFiles(directory: directory, only: file).visit { path, read throws(StorageError) in
            // Files of older versions have no names of their own.
            var writes = RolledBackWrites(
                try RollbackFile.collections(path, fileSystem: fileSystem)
                    ?? CollectionEntries.read(StoreLayout(directory: directory), fileSystem: fileSystem))
            _ = try read { record, payload in
                guard record.header.type != .epochStart else { return }
                writes.decode(payload) { write, operation in
                    if case .document(nil, _, _) = write { unnamedCount += 1 }
                    body(write, operation, record.header)
                }
            }
        }
        if warns && unnamedCount > 0 {
            Console.note("writes to collections whose names the store no longer has: \(Console.grouped(unnamedCount))")
        }
    }
}
