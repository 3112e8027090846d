import NexaDocumentModel
import NexaSystem
import NexaWire

/// One kind of index, as PostgreSQL's `IndexAmRoutine` is. The catalog, replication, backups, jobs
/// and metrics use indexes only through this protocol and `CatalogIndex`.
///
/// A store has one instance of each method, which holds what the method's indexes share.
package protocol IndexAccessMethod: AnyObject, Sendable {
    /// Identifies its entries in the catalog: a lower-case letter that `CatalogRecord` does not
    /// use.
    static var tag: UInt8 { get }

    /// The ids of `CatalogIndex.keySpaces`, from a catalog entry of a store that is not open.
    static func keySpaces(ofIndex id: UInt32, stored entry: MessagePackValue) -> [UInt32]

    /// Parses CREATE_INDEX. Returns nil if the request is for another method.
    func definition(in request: IndexRequest) throws(DocumentError) -> (any CatalogIndexDefinition)?
    /// Decodes a catalog entry that was written at `lsn`. Returns nil if it is malformed.
    func index(_ header: IndexHeader, stored entry: MessagePackValue, at lsn: LSN) -> (any CatalogIndex)?
    /// Called once for each thread that writes. Nil for secondary indexes, which the write path
    /// calls directly.
    func makeWriter(_ store: DocumentStore, _ budget: WriteBudget) -> (any IndexWriter)?
    /// The job of an index that `needsJob`. It runs only on the leader, and is made again after an
    /// error or a change of leadership, so it must resume from what is stored. It is woken within
    /// 100 ms of a write, and must not poll an idle index.
    func makeJob(for index: any CatalogIndex, of collection: Collection, _ host: JobHost) -> (any Job)?
    /// The jobs that run on every node for as long as it does.
    func makeJobs(_ host: JobHost) -> [any Job]
    /// `indexes` are all of this method.
    func writeMetrics(of indexes: [CollectionIndex], _ store: DocumentStore, to text: inout PrometheusText)
}

extension IndexAccessMethod {
    package static func keySpaces(ofIndex id: UInt32, stored entry: MessagePackValue) -> [UInt32] { [id] }
    package func makeJob(for index: any CatalogIndex, of collection: Collection, _ host: JobHost) -> (any Job)? { nil }
    package func makeJobs(_ host: JobHost) -> [any Job] { [] }
    package func writeMetrics(of indexes: [CollectionIndex], _ store: DocumentStore, to text: inout PrometheusText) {}
}

package typealias CollectionIndex = (collection: Collection, index: any CatalogIndex)

/// The access methods of a store. A collection's indexes are listed in this order. CREATE_INDEX is
/// offered to them in reverse, so the first is the default.
package struct IndexAccessMethods: Sendable {
    package let all: [any IndexAccessMethod]

    package init(_ all: [any IndexAccessMethod]) {
        let tags = all.map { type(of: $0).tag }
        precondition(Set(tags).count == tags.count && tags.allSatisfy { CatalogRecord.Kind(tag: $0) == .index })
        self.all = all
    }

    package subscript<Method: IndexAccessMethod>(_: Method.Type) -> Method {
        for case let method as Method in all { return method }
        preconditionFailure("\(Method.self) is not registered")
    }

    package func definition(in request: IndexRequest) throws(DocumentError) -> any CatalogIndexDefinition {
        for method in all.reversed() { if let definition = try method.definition(in: request) { return definition } }
        preconditionFailure("the first access method accepts or refuses every request")
    }

    func position(of tag: UInt8) -> Int? { all.firstIndex { type(of: $0).tag == tag } }

    /// The index of a catalog entry; nil for any other entry, and if it cannot be read.
    func index(key: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer, at lsn: LSN) -> (any CatalogIndex)? {
        guard CatalogRecord.kind(of: key) == .index, let position = position(of: key[4]),
            let id = CatalogRecord.id(CatalogRecord.rest(of: key)), id & KeySpace.indexBit != 0, id < .max,
            let entry = try? MessagePackValue(decoding: value), let createdAt = entry["created_at"]?.intValue,
            let collectionID = entry["collection"]?.intValue.flatMap(UInt32.init(exactly:))
        else { return nil }
        let header = IndexHeader(id: id, collectionID: collectionID, createdAt: createdAt, tag: key[4], methodPosition: position)
        return all[position].index(header, stored: entry, at: lsn)
    }
}

extension PrometheusText {
    /// A family has samples for this many indexes at most.
    package static let indexCountMax = 200

    /// The number of indexes in each state.
    package mutating func states(_ name: String, _ help: String, of indexes: [CollectionIndex]) {
        family(name, "gauge", help)
        for state in ["building", "ready", "failed"] {
            sample(name, "state=\"\(state)\"", indexes.count { $0.index.state.name == state })
        }
    }

    /// A family with a sample for each index that has a value.
    package mutating func family<Index>(
        _ name: String, _ kind: String, _ help: String, of indexes: [CollectionIndex],
        _ value: (Index) -> (any CustomStringConvertible)?
    ) {
        guard !indexes.isEmpty else { return }
        family(name, kind, help)
        for (collection, index) in indexes.prefix(Self.indexCountMax) {
            guard let value = (index as? Index).flatMap(value) else { continue }
            let labels: MetricLabels =
                "database=\"\(collection.database)\",collection=\"\(collection.name)\",index=\"\(index.name)\""
            line(name, labels.text, value.description)
        }
    }
}
