// What a move sends and stores: placements, progress, schemas, consumers and chunks of documents and
// channels. Also the entries of the directory in etcd, and the redirects that the tools follow.

import NexaBlockingClient
import NexaStorage
import NexaSystem
import NexaWire

@testable import NexaDirectory
@testable import NexaDocumentModel
@testable import NexaDocuments

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzMove(_ data: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    guard let input = Input(data, count) else { return -1 }
    if input.letter == "k" {
        target.apply(input.bytes)
        return 0
    }
    guard let value = input.packed.withUnsafeBytes({ try? MessagePackValue(decoding: $0) }) else { return -1 }
    let fields = MoveFields(value)
    switch input.letter {
    case "p": if let placement = try? Placement(fields) { follow(placement) }
    case "g":
        guard let progress = try? MoveProgress(fields) else { break }
        precondition((try? MoveProgress(sent(progress.value))) == progress)
        _ = progress.isConsistent
        _ = MoveOrder(ids: [3, 1], end: progress.end).aligning(progress.copying)
    case "s":
        guard let step = try? MoveInSchema(fields) else { break }
        precondition((try? MoveInSchema(sent(step.value)))?.value.encoded() == step.value.encoded())
        for collection in step.collections { _ = try? collection.settings() }
        _ = try? step.header?.accounts.changes(in: "d", of: noAccounts, merges: false)
    case "u":
        guard let update = try? AccountUpdate(fields) else { break }
        precondition((try? AccountUpdate(sent(update.value))) == update)
        _ = try? update.result(through: AccountLink("d", Placement.first(lineage: "")), in: noAccounts)
    case "c":
        guard let consumer = try? Consumer(portable: fields, in: "d") else { break }
        precondition((try? Consumer(portable: sent(consumer.portable), in: "d")) == consumer)
    case "d": target.apply(documents: value)
    case "e":
        _ = try? EtcdDirectory.stored(EtcdKeys.Pair(value))
        _ = value.encoded().withUnsafeBytes { DirectoryMembership(stored: $0) }
    case "r": _ = Redirect(.refused(Refusal(payload: value)))
    default: return -1
    }
    return 0
}

private let noAccounts = CatalogView(table: CollectionTable(), users: UserTable(), nextCollectionID: 1, lsn: 0)

private func sent(_ value: MessagePackValue) throws -> MoveFields {
    try value.encoded().withUnsafeBytes { MoveFields(try MessagePackValue(decoding: $0)) }
}

/// A node does not start on a placement that it cannot read, so every successor must be readable.
private func follow(_ placement: Placement) {
    let successors: [Placement?] = [
        placement, try? placement.beginning(to: ["a:1"], revisionBase: .zero), try? placement.aborting(),
        try? placement.fencing(ticket: placement.ticket), try? Placement.adopting(placement, secret: placement.secret),
        try? Placement.importing(nil, hasDatabase: false, from: placement, at: ["a:1"]), placement.discarding(after: placement),
    ]
    for next in successors.compactMap({ $0 }) {
        precondition(next.value.encoded().withUnsafeBytes { Placement(stored: $0, at: 0) } == next)
        for generation in [0, 1, next.generation, .max] { try? Placement.checkHistory(next, of: "d", generation: generation) }
        _ = (next.redirect("d"), next.continuation.map(next.neededLSN))
    }
}

nonisolated(unsafe) private let target: Target = {
    do { return try Target() } catch { preconditionFailure("\(error)") }
}()

/// A database with one collection, to which chunks are applied.
private final class Target {
    private let worker: DocumentWorker
    private let collection: Collection

    init() throws {
        var options = EngineOptions.documents(memoryByteCount: 64 << 20)
        options.segmentByteCount = 1 << 20
        let engine = try Engine.open(directory: scratch, fileSystem: PosixFileSystem(), options: options)
        let store = try DocumentStore(engine: engine, accessMethods: IndexAccessMethods([]))
        (worker, collection) = (store.makeWorker(), try store.catalog.createCollection(database: "d", name: "c").collection)
    }

    /// Each element becomes a stored document under the key of its `_id`. Mutated bytes rarely are one.
    func apply(documents: MessagePackValue) {
        let batch = WriteBatch(reserve: 256)
        for document in documents.arrayValue ?? [] {
            guard let key = document["_id"].flatMap({ DocumentKey($0) }) else { continue }
            (CatalogRecord.bytes(of: 1) + key.bytes).withUnsafeBytes { key in
                ([0] + document.encoded()).withUnsafeBytes { batch.put(key: key, value: $0) }
            }
        }
        withExtendedLifetime(batch) { apply(batch.bytes) }
    }

    /// Whatever the target accepts can be moved on, and can be read by a client.
    func apply(_ payload: UnsafeRawBufferPointer) {
        var changes = MoveChanges(of: collection.database, places: [collection.id: 1])
        if changes.add(payload) { _ = changes.write(to: MoveChunk(), from: 0) }
        guard (try? ChunkWriter(worker).write(payload, to: [collection])) != nil else { return }
        let (copy, removal, output) = (MoveChunk(), WriteBatch(reserve: 256), OutputBytes())
        precondition((try? copy.scan([1], of: [collection], after: [], worker.store.engine)) != nil)
        var cursor = BatchCursor(copy.batch.bytes)
        while let entry = try? cursor.next() {
            removal.delete(key: entry.key)
            guard KeySpace.id(of: entry.key) == 1 else { continue }
            for shape in [DocumentShape.dropsVector, .verbatim] {
                output.removeAll()
                DocumentView(key: DocumentWorker.documentKey(entry.key), value: entry.value, lsn: 1)!.append(
                    to: output, shape: shape)
                precondition(payloadIsValid(output.bytes, depthMax: DocumentSplice.storedDepthMax))
            }
        }
        // Every input finds an empty collection, so that a finding can be repeated.
        precondition((try? ChunkWriter(worker).write(removal.bytes, to: [collection])) != nil)
        withExtendedLifetime((copy, removal)) {}
    }
}
