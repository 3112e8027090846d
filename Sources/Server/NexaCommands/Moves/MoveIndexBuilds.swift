import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaWire

/// The indexes that the target of a move still has to build. A step looks only at the builds that are
/// running and starts a bounded number, so all steps together go through the collections once.
struct MoveIndexBuilds {
    /// The collections that have builds at one time. Each build has a job and its buffers.
    private static let runningCountMax: Int = 256

    /// With the CREATE_INDEX of each index that it lacks.
    private var waiting: [(collection: Collection, definitions: [[UInt8]])] = []
    private var running: [Collection] = []

    /// Drops the indexes that the source lacks.
    init(_ members: [MoveCollection], _ collections: [Collection], _ catalog: Catalog) throws(DocumentError) {
        for (member, collection) in zip(members, collections) {
            var missing: [[UInt8]] = []
            for fields in member.indexes { missing.append(try IndexDefinition.normalized(fields).encoded()) }
            for index in collection.indexes {
                if let place = missing.firstIndex(of: MessagePackValue.map(index.definitionFields).encoded()) {
                    missing.remove(at: place)
                } else {
                    _ = try catalog.dropIndex(index.name, database: collection.database, collection: member.name)
                }
            }
            if !member.indexes.isEmpty { waiting.append((collection, missing)) }
        }
    }

    /// The collections with an index that is not known to be ready.
    var pendingCount: Int { waiting.count + running.count }

    /// Starts further builds with `create`, and forgets those that have ended. DUPLICATE if one has failed.
    mutating func advance(on host: JobHost, create: ([UInt8], Collection) throws(DocumentError) -> Void) throws(DocumentError) {
        try forgetBuilt(host)
        while running.count < Self.runningCountMax, let (collection, definitions) = waiting.last {
            for definition in definitions { try create(definition, collection) }
            running.append(collection)
            waiting.removeLast()
        }
        try forgetBuilt(host)
    }

    private mutating func forgetBuilt(_ host: JobHost) throws(DocumentError) {
        var pending: [Collection] = []
        for collection in running {
            var isPending: Bool = false
            for index in collection.indexes {
                let status = index.status(in: collection, host)
                if case .failed(let reason) = status.state {
                    throw DocumentError(
                        .duplicate, "The index '\(index.name)' of '\(collection.name)' cannot be built: \(reason)")
                }
                isPending = isPending || status.isPending
            }
            if isPending { pending.append(collection) }
        }
        running = pending
    }
}
