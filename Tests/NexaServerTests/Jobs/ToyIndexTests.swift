import Foundation
import NexaCommands
import NexaDocumentModel
import NexaDocuments
import NexaIndexes
import NexaServer
import NexaStorage
import NexaSystem
import NexaTestKit
import NexaWire
import Synchronization
import Testing

/// A kind of index that the product does not have: the keys of the documents with the field `flag`.
private final class ToyAccessMethod: IndexAccessMethod, CatalogIndexDefinition {
    static let tag = UInt8(ascii: "y")
    let name = "toy"

    func definition(in request: IndexRequest) -> (any CatalogIndexDefinition)? {
        request.fields.raw(.keys).flatMap { try? MessagePackValue(decoding: $0) } == ["flag": "toy"] ? self : nil
    }

    func relation(to index: any CatalogIndex) -> IndexRelation { index is ToyIndex ? .equivalent : .unrelated }
    func initialize(_ index: NewIndex) -> [MessagePackValue.Entry] { (index.isEmpty ? IndexState.ready : .building).fields }

    func index(_ header: IndexHeader, stored entry: MessagePackValue, at lsn: LSN) -> (any CatalogIndex)? {
        IndexState(stored: entry).map { ToyIndex(header, $0) }
    }

    func makeWriter(_ store: DocumentStore, _ budget: WriteBudget) -> (any IndexWriter)? { ToyWriter() }

    func makeJob(for index: any CatalogIndex, of collection: NexaDocuments.Collection, _ host: JobHost) -> (any Job)? {
        (index as? ToyIndex).map { ToyBuild($0, host.store) }
    }

    func writeMetrics(of indexes: [CollectionIndex], _ store: DocumentStore, to text: inout PrometheusText) {
        text.states("toy_indexes", "Toys.", of: indexes)
    }
}

private final class ToyIndex: CatalogIndex {
    let header: IndexHeader
    let name = "toy"
    let traits = IndexTraits(noun: "toy index", hintRefusal: "is a toy")
    let definitionFields: [MessagePackValue.Entry] = [.init("name", "toy"), .init("keys", ["flag": "toy"])]
    let current: Mutex<IndexState>

    init(_ header: IndexHeader, _ state: IndexState) {
        self.header = header
        current = Mutex(state)
    }

    var state: IndexState { current.withLock { $0 } }

    func follow(_ newer: any CatalogIndex, at lsn: LSN) -> Bool { false }
    func verify(_ store: DocumentStore, _ collection: NexaDocuments.Collection) -> String? { nil }

    func keyPath(for request: KeyPathRequest) throws(DocumentError) -> (any KeyAccessPath)? {
        request.isHinted ? ToyPath(try scan(request.store.engine, under: id, at: request.snapshot.lsn).map(\.key)) : nil
    }
}

private final class ToyPath: KeyAccessPath, KeyStream {
    let estimate: Int
    let filterCostFactor = 1.0
    private var rest: ArraySlice<[UInt8]>
    private let key = OutputBytes()

    init(_ keys: [[UInt8]]) { (rest, estimate) = (keys[...], keys.count) }

    func residual(of filter: CompiledFilter) -> CompiledFilter { filter }
    func keys(from lower: [UInt8]) -> any KeyStream { ToyPath(rest.filter { !$0.lexicographicallyPrecedes(lower) }) }
    func park() {}

    func next() -> KeyStep {
        guard let next = rest.popFirst() else { return .done }
        key.removeAll()
        next.withUnsafeBytes { key.append($0) }
        return .key(key.bytes)
    }
}

private final class ToyWriter: IndexWriter {
    func put(
        _ document: UnsafeRawBufferPointer, _ key: UnsafeRawBufferPointer, replacing replaced: UnsafeRawBufferPointer?,
        in index: any CatalogIndex, writes: Bool, to batch: WriteBatch
    ) {
        let isFlagged = (try? MessagePackValue(decoding: document))?["flag"] != nil
        (CatalogRecord.bytes(of: index.id) + key).withUnsafeBytes { entry in
            if writes, isFlagged { [UInt8](arrayLiteral: 0).withUnsafeBytes { batch.put(key: entry, value: $0) } }
            if writes, !isFlagged { batch.delete(key: entry) }
        }
    }
}

private final class ToyBuild: Job {
    let priority = JobPriority.bulk
    private let index: ToyIndex
    private let store: DocumentStore

    init(_ index: ToyIndex, _ store: DocumentStore) { (self.index, self.store) = (index, store) }

    func step() throws(DocumentError) -> JobStep {
        try store.catalog.alter(index) { change throws(DocumentError) in
            for (key, value) in try scan(store.engine, under: change.collection.id, at: store.engine.appliedLSN) {
                Array(value.dropFirst()).withUnsafeBytes { document in
                    key.withUnsafeBytes {
                        ToyWriter().put(document, $0, replacing: nil, in: index, writes: true, to: change.batch)
                    }
                }
            }
            return IndexState.ready.fields
        } apply: { _, _ in
            index.current.withLock { $0 = .ready }
        }
        return .done
    }
}

private func scan(_ engine: Engine, under id: UInt32, at lsn: LSN) throws(DocumentError) -> [(key: [UInt8], value: [UInt8])] {
    let entries = engine.makeReader().makeIterator(
        lowerBound: CatalogRecord.bytes(of: id), upperBound: CatalogRecord.bytes(of: id + 1), at: lsn)
    var found: [(key: [UInt8], value: [UInt8])] = []
    do throws(StorageError) {
        try entries.seekToFirst()
        while entries.isValid {
            found.append((Array(entries.key.dropFirst(4)), Array(entries.value)))
            try entries.next()
        }
    } catch {
        throw DocumentError(error)
    }
    return found
}

@Suite(.serialized) struct ToyIndexTests {
    private func withNode(_ directory: URL, _ body: (RawClient, NexaNode) throws -> Void) async throws {
        let node = try await LoopbackNode.start(directory.path) { _ in
        } accessMethods: {
            IndexAccessMethods(IndexAccessMethods.builtIn($0).all + [ToyAccessMethod()])
        }
        let result = await Result.catching { try body(try RawClient(port: node.port), node) }
        try await node.stop()
        try result.get()
    }

    @Test func oneRegistrationGivesAKindOfIndexItsWholeLifeCycle() async throws {
        let directory = FileManager.default.temporaryDirectory.appendingPathComponent("nexa-\(UUID().uuidString)")
        defer { try? FileManager.default.removeItem(at: directory) }
        let hinted: MessagePackValue = ["collection": "c", "filters": ["flag": true], "hint": "toy"]
        try await withNode(directory) { (client, node) throws in
            let documents: MessagePackValue = [["_id": "a", "flag": true], ["_id": "b"], ["_id": "c", "flag": true]]
            #expect(try client.call(.batchWrite, ["collection": "c", "documents": documents]).type == .success)
            #expect(try client.call(.createIndex, ["collection": "c", "keys": ["flag": "toy"]])["state"] == "ready")
            #expect(try client.call(.createIndex, ["collection": "c", "keys": "n", "name": "toy"])["code"] == "CONFLICT")
            #expect(try client.call(.create, ["collection": "c", "data": ["_id": "d", "flag": true]]).type == .success)
            #expect(try client.call(.delete, ["collection": "c", "key": "a"]).type == .success)
            #expect(node.context.metricsText().contains("toy_indexes{state=\"ready\"} 1\n"))
        }
        try await withNode(directory) { (client, node) throws in
            let listed = try client.call(.listIndexes, ["collection": "c"])["indexes"]?.arrayValue
            #expect(listed?.map { $0["keys"] } == [["flag": "toy"]])
            let explained = try client.call(.explain, hinted)
            #expect(explained["plan"]?["access"] == "toy index")
            #expect(explained["documents_examined"] == 2 && explained["documents_returned"] == 2)
            let (engine, view) = (node.context.engine, node.context.store.catalog.view)
            let id = try #require(view.collection(database: "default", name: "c")?.index(named: "toy")?.id)
            #expect(try scan(engine, under: id, at: engine.appliedLSN).map(\.key) == [Array("c".utf8), Array("d".utf8)])
            #expect(try client.call(.dropIndex, ["collection": "c", "name": "toy"]).type == .success)
            #expect(try scan(engine, under: id, at: engine.appliedLSN).isEmpty)
        }
    }
}
