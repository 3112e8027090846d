import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem

/// Decides on the committing thread whether a batch may concern any route. It errs towards yes.
///
/// `@unchecked Sendable`: guarded by the feed's lock, like the router.
final class CommitScreen: @unchecked Sendable {
    /// A large batch releases the lock after this many operations.
    private static let sliceCount: Int = 256
    private static let cachedCountMax: Int = 4_096

    private let catalog: Catalog
    private let router: ChangeRouter
    /// Grows when a route is added or removed.
    private(set) var routesVersion: UInt64 = 0
    /// By collection id, as of `catalogVersion`. A rename publishes its version before a later
    /// write can commit.
    private var cached: [UInt32: [ChangeRouter.Scope]] = [:]
    private var lastID: UInt32 = KeySpace.catalogID
    private var lastScopes: [ChangeRouter.Scope] = []
    private var catalogVersion: UInt64 = 0

    init(_ catalog: Catalog, _ router: ChangeRouter) { (self.catalog, self.router) = (catalog, router) }

    /// Called when the routes have changed.
    func forget() {
        routesVersion += 1
        catalogVersion = 0
    }

    func concerns(_ payload: UnsafeRawBufferPointer, _ lock: NexaLock) -> Bool {
        var cursor = BatchCursor(payload)
        var image: UnsafeRawBufferPointer = .none
        while true {
            lock.lock()
            defer { lock.unlock() }
            if case let version = catalog.version, version != catalogVersion {
                (cached, lastID, catalogVersion) = ([:], KeySpace.catalogID, version)
            }
            for _ in 0..<Self.sliceCount {
                // The payload was applied, so it is a batch.
                guard let operation = try? cursor.next() else { return false }
                if concerns(operation, &image) { return true }
            }
        }
    }

    @inline(__always)
    private func concerns(_ operation: NexaStorage.BatchOperation, _ image: inout UnsafeRawBufferPointer) -> Bool {
        guard operation.kind != .rangeDelete, let id = KeySpace.id(of: operation.key), id & KeySpace.indexBit == 0 else {
            return false
        }
        guard id != KeySpace.catalogID else {
            image = BeforeImage.value(in: operation)
            guard operation.key.count > 4 else { return false }
            return operation.key[4] == CatalogRecord.Kind.collection.rawValue
                || operation.key[4] == CatalogRecord.Kind.database.rawValue
                || operation.key[4] == CatalogRecord.Kind.placement.rawValue
        }
        let old: UnsafeRawBufferPointer = exchange(&image, with: .none)
        guard id == lastID || select(id) else { return true }
        if lastScopes.isEmpty { return false }
        let value: UnsafeRawBufferPointer = operation.value
        let kind: ChangeOperations =
            value.isEmpty ? .delete : DocumentFlags(rawValue: value[0]).contains(.replaced) ? .update : .insert
        let (key, new, before) = (Self.drop(Collection.prefixByteCount, operation.key), Self.drop(1, value), Self.drop(1, old))
        return lastScopes.contains { scope in router.route(kind, key: key, new: new, old: before, in: scope) { _ in true } }
    }

    /// A slice's range checks would cost more than the rest of an operation.
    @inline(__always)
    private static func drop(_ count: Int, _ bytes: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        bytes.count > count ? .init(start: bytes.baseAddress! + count, count: bytes.count &- count) : .init(start: nil, count: 0)
    }

    /// False if the catalog does not have the collection yet.
    @inline(never)
    private func select(_ id: UInt32) -> Bool {
        if cached[id] == nil {
            guard let name = catalog.view.collection(id: id)?.currentName.name else { return false }
            if cached.count == Self.cachedCountMax { cached = [:] }
            cached[id] = router.scopes(database: name.database, collection: name.collection)
        }
        (lastID, lastScopes) = (id, cached[id]!)
        return true
    }
}
