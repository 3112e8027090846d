import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// The commands of one subject. A handler is a value that `Dispatch.swift` makes for each request.
/// It has no state of its own. It uses the thread's `Executor` through what is declared here and in
/// the extensions for framing, read positions and retries, and declares any other component of the
/// node as a property.
protocol RequestHandler {
    var executor: Executor { get }
}

extension Executor: RequestHandler {
    @inline(__always) var executor: Executor { self }
}

extension RequestHandler {
    @inline(__always) var policy: RequestPolicy { executor.policy }
    @inline(__always) var engine: Engine { executor.engine }
    @inline(__always) var catalog: Catalog { executor.catalog }
    @inline(__always) var replicationState: ReplicationState { executor.replicationState }
    @inline(__always) var worker: DocumentWorker { executor.worker }
    @inline(__always) var fields: RequestFields { executor.fields }
    @inline(__always) var mayBlock: Bool { executor.mayBlock }

    /// The collection that the request names; nil if there is none and `create` is false.
    @inline(__always)
    func collection(_ call: Call, _ session: Session, create: Bool, missing: StaticString) throws(DocumentError) -> Collection? {
        try executor.lookUpCollection(session, create: create, missing: missing, transaction: call.transaction)
    }

    /// Throws NO_SUCH_COLLECTION if there is none.
    func existingCollection(_ call: Call, _ session: Session) throws(DocumentError) -> Collection {
        if let collection = try collection(call, session, create: false, missing: "Missing 'collection' field") {
            return collection
        }
        let names = fields.requestedNames(session)
        throw Catalog.noSuchCollection(names.collection, database: names.database)
    }

    func writeOptions(_ call: Call, _ session: Session) throws(DocumentError) -> WriteOptions {
        var options = WriteOptions()
        options.durability = call.durability(try fields.durability(default: policy.durability))
        options.isVerbatim = session.dialect.isVerbatim
        options.allowsNullID = session.dialect.has(.allowsNullID)
        options.takesMarkers = session.dialect.has(.takesMarkers)
        if session.features.contains(.import) { (options.timeRules, options.takesPaths) = (.exact, false) }
        options.mayBlock = mayBlock
        options.isMetered = session.hasLimits && executor.isMetered
        options.transaction = call.transaction
        if fields.has(.upsert) { options.upserts = try fields.flag(.upsert) ?? false }
        if fields.has(.ifMatch) { options.ifMatch = try fields.count(.ifMatch).map { LSN($0) } }
        return options
    }

    /// On an event loop, sends a write to the work pool when the engine would make it wait.
    @inline(__always)
    func checkPressure() throws(DocumentError) {
        if !mayBlock, engine.pressure > Executor.pressureMax, engine.delaysWrites { throw .mustOffload }
    }

    /// Refuses the fields that a request of `type` would ignore.
    func checkFields(_ payload: Bytes, as type: MessageType) throws(DocumentError) {
        try RequestFields.reading { () throws(WireError) in try fields.check(payload, as: type) }
    }
}
