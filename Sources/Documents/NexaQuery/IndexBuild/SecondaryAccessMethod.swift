import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire
import Synchronization

/// Ordered indexes on the values of fields, 2dsphere and TTL indexes included. `Index` and its
/// entries are in NexaDocuments, because the write path calls them directly.
package final class SecondaryAccessMethod: IndexAccessMethod {
    package static let tag = IndexDefinition.tag

    /// Each long build pins a memtable and a snapshot for its scan.
    private let longBuilds = JobSlots(count: 4, spareCount: 1)
    private let ttlBudget = Mutex(WeakBudget())

    private struct WeakBudget {
        weak var value: TTLBudget?
    }

    package init() {}

    package func definition(in request: IndexRequest) throws(DocumentError) -> (any CatalogIndexDefinition)? {
        let keys = try request.keys()
        let (expireAfter, isUnique, isSparse, filter) = try request.read { fields throws(WireError) in
            (try fields.int(.expireAfter), try fields.bool(.unique), try fields.bool(.sparse), try fields.map(.filters))
        }
        let collation = try request.fields.collation()
        var definition = try IndexDefinition(
            keys: keys, name: try request.name(), isUnique: isUnique ?? false, isSparse: isSparse ?? false,
            filter: filter ?? .none, expireAfter: expireAfter, collation: collation)
        if let given = request.option("background") {
            definition.background = (try? MessagePackValue(decoding: given))?.boolValue
            guard definition.background != nil else {
                throw DocumentError(.badRequest, "'background' must be true or false", details: [.init("field", "background")])
            }
        }
        // Compiled with its collation, so that the catalog entry is known to be readable.
        _ = try definition.compileFilter()
        guard definition.typeNames == .wide else { return definition }
        do throws(DocumentError) {
            try request.clusterVersion?.require(.release20, for: "A partial index on the type 'long' or 'binData'")
        } catch {
            // A program that creates its indexes at each start must keep working during an upgrade.
            guard let known = try request.collection()?.index(named: definition.name) as? Index, known.isKept,
                known.currentDefinition == definition
            else { throw error }
            return known.currentDefinition
        }
        return definition
    }

    package func index(_ header: IndexHeader, stored entry: MessagePackValue, at lsn: LSN) -> (any CatalogIndex)? {
        guard let state = IndexState(stored: entry), let definition = IndexDefinition(stored: entry) else { return nil }
        return try? Index(header, definition, state, at: lsn)
    }

    package func makeWriter(_ store: DocumentStore, _ budget: WriteBudget) -> (any IndexWriter)? { nil }

    package func makeJob(for index: any CatalogIndex, of collection: Collection, _ host: JobHost) -> (any Job)? {
        guard let index = index as? Index else { return nil }
        if index.state == .building { return IndexBuildJob(index, of: collection, host, longBuilds) }
        let budget: TTLBudget = ttlBudget.withLock { shared in
            let budget: TTLBudget = shared.value ?? TTLBudget()
            shared.value = budget
            return budget
        }
        return TTLJob(index, of: collection, host, budget)
    }

    package func writeMetrics(of indexes: [CollectionIndex], _ store: DocumentStore, to text: inout PrometheusText) {
        text.states("nexadb_indexes", "Indexes by state.", of: indexes)
        // A rebuild would repeat the labels of its original.
        let listed: [CollectionIndex] = indexes.filter { $0.collection.original(of: $0.index) == nil }
        text.family(
            "nexadb_index_entries", "gauge", "Entries of an index (the first \(PrometheusText.indexCountMax) by name).",
            of: listed
        ) { (index: Index) in store.engine.entryCount(under: index.id, at: store.engine.visibleLSN)?.count }
        text.family("nexadb_index_uses_total", "counter", "Queries that used an index.", of: listed) { (index: Index) in
            index.header.uses.count
        }
        text.family(
            "nexadb_index_last_use_seconds", "gauge", "Last use of an index as Unix time; 0: unused since startup.", of: listed
        ) { (index: Index) in Double(index.header.uses.last ?? 0) / 1e6 }
    }
}

/// Runs an `IndexBuild`.
private final class IndexBuildJob: Job {
    /// A build needs a slot after this many steps, about 16,000 documents.
    private static let shortStepCount = 64

    let priority = JobPriority.bulk
    private let index: Index
    private let collection: Collection
    private let host: JobHost
    private let slots: JobSlots
    private var slot: JobSlots.Slot?
    private var build: IndexBuild?
    private var stepCount = 0

    init(_ index: Index, of collection: Collection, _ host: JobHost, _ slots: JobSlots) {
        self.index = index
        self.collection = collection
        self.host = host
        self.slots = slots
    }

    var progress: JobProgress? {
        build.map {
            JobProgress("index build", of: collection, documentCount: $0.documentCount, memory: $0.memory, isRoutine: false)
        }
    }

    func step() throws(DocumentError) -> JobStep {
        let build = if let build { build } else { try IndexBuild(host.store, index, parallelism: host.parallelism) }
        self.build = build
        if stepCount >= Self.shortStepCount, slot == nil { slot = slots.take(for: collection.database) }
        guard stepCount < Self.shortStepCount || slot != nil, host.store.engine.growthProblem == nil else {
            build.park()
            build.memory.release()
            return .poll(periodNanoseconds: 100_000_000)
        }
        defer { index.header.builtCount.store(build.documentCount, ordering: .relaxed) }
        if try build.step() { return .done }
        if build.memory.isWaiting { return .waitingForMemory }
        stepCount += 1
        return .worked
    }
}
