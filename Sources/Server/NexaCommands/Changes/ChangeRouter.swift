import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaWire

/// The part of a subscription's conditions that the router indexes.
package struct ChangeInterest: Hashable, Sendable {
    package var scope: ChangeFilter
    /// All hold for the new version of a document, or all for the old one.
    package var equalities: [RequiredEquality]
    /// These operations concern the subscription whenever they lack a before-image.
    package var needingImages: ChangeOperations
}

/// A value by its `ValueHash`.
struct HashedValue: Hashable {
    private let bits: UInt64

    init(_ value: ValueBytes, _ hash: ValueHash) { bits = hash(value) }

    /// The hash is seeded already. SipHash over it would be a tenth of a probe's cost.
    func _rawHashValue(seed: Int) -> Int { Int(truncatingIfNeeded: bits) ^ seed }
}

/// Finds the routes that a change may concern, in time that does not depend on the others.
///
/// Routes are clustered by scope and by one of their equalities, the access predicate of Fabret et
/// al., "Filtering Algorithms and Implementation for Very Fast Publish/Subscribe Systems" (2001).
/// Values are compared by hash, so a route may get a change that its filter then rejects.
///
/// Not thread-safe.
package final class ChangeRouter {
    /// The routes of one collection, one database or all.
    package final class Scope {
        fileprivate var all: Set<ChangeRoute> = []
        /// Those without an access predicate.
        fileprivate var unindexed: Set<ChangeRoute> = []
        fileprivate var indexes: [PathIndex] = []
        fileprivate var needingUpdateImages: Set<ChangeRoute> = []
        fileprivate var needingDeleteImages: Set<ChangeRoute> = []
    }

    fileprivate final class PathIndex {
        let path: FieldPath
        let hash: ValueHash
        var routes: [HashedValue: Set<ChangeRoute>] = [:]
        /// The keys of `routes` that the last document has.
        var hits: Set<HashedValue> = []

        init(_ path: FieldPath, _ hash: ValueHash) { (self.path, self.hash) = (path, hash) }

        /// Allocates only if there are any.
        @inline(__always)
        func findsHits(in document: ValueBytes) -> Bool {
            path.eachValue(in: document, expandsIndexed: true, Unmanaged.passUnretained(self).toOpaque()) {
                context, value, byteCount in
                Unmanaged<PathIndex>.fromOpaque(context!)._withUnsafeGuaranteedRef { index in
                    let key = HashedValue(ValueBytes(start: value, count: byteCount), index.hash)
                    if index.routes.keys.contains(key) { index.hits.insert(key) }
                }
                return false
            }
            return !hits.isEmpty
        }
    }

    private struct Name: Hashable {
        var database: String?
        var collection: String?
    }

    /// Each indexed path costs a lookup in every written document of its scope.
    private static let pathCountMax: Int = 16
    /// More routes than this on one value are not checked against their other equalities.
    private static let checkedCountMax: Int = 8

    private let hash = ValueHash(.binary)
    private var scopesByName: [Name: Scope] = [:]
    private let stub = OutputBytes(capacity: 64)

    package init() {}

    package func add(_ route: ChangeRoute) {
        let name = Name(database: route.interest.scope.database, collection: route.interest.scope.collection)
        let scope: Scope = scopesByName[name] ?? Scope()
        scopesByName[name] = scope
        scope.all.insert(route)
        var conditions: [ChangeRoute.Condition] = route.interest.equalities.compactMap { equality in
            let hashes = Set(equality.values.map { value in value.withUnsafeBytes { HashedValue($0, hash) } })
            return equality.path.withUnsafeBytes { FieldPath($0) }.map { ChangeRoute.Condition(path: $0, hashes: hashes) }
        }
        func index(_ path: FieldPath) -> PathIndex? { scope.indexes.first { $0.path == path } }
        // The most selective equality is taken to be the one whose values the fewest routes share.
        let costs: [(place: Int, cost: Int)] = conditions.indices.compactMap { place in
            guard let index = index(conditions[place].path) else {
                return scope.indexes.count < Self.pathCountMax ? (place, 1) : nil
            }
            return (place, 2 * conditions[place].hashes.reduce(0) { $0 + (index.routes[$1]?.count ?? 0) })
        }
        guard let best = costs.min(by: { $0.cost < $1.cost }) else {
            scope.unindexed.insert(route)
            return
        }
        let access: ChangeRoute.Condition = conditions.remove(at: best.place)
        if index(access.path) == nil { scope.indexes.append(PathIndex(access.path, hash)) }
        let chosen: PathIndex = index(access.path)!
        for value in access.hashes { chosen.routes[value, default: []].insert(route) }
        (route.access, route.residual) = (access, conditions)
        if route.interest.needingImages.contains(.update) { scope.needingUpdateImages.insert(route) }
        if route.interest.needingImages.contains(.delete) { scope.needingDeleteImages.insert(route) }
    }

    package func remove(_ route: ChangeRoute) {
        let name = Name(database: route.interest.scope.database, collection: route.interest.scope.collection)
        guard let scope = scopesByName[name], scope.all.remove(route) != nil else { preconditionFailure("the route was added") }
        scope.unindexed.remove(route)
        scope.needingUpdateImages.remove(route)
        scope.needingDeleteImages.remove(route)
        if let access = route.access, let index = scope.indexes.first(where: { $0.path == access.path }) {
            for value in access.hashes {
                index.routes[value]?.remove(route)
                if index.routes[value]?.isEmpty == true { index.routes[value] = nil }
            }
            scope.indexes.removeAll { $0.routes.isEmpty }
        }
        if scope.all.isEmpty { scopesByName[name] = nil }
    }

    /// Valid until the next `add` or `remove`. `collection` is nil for the database as a whole.
    package func scopes(database: String, collection: String?) -> [Scope] {
        let names: [Name] =
            [Name(), Name(database: database)] + (collection.map { [Name(database: database, collection: $0)] } ?? [])
        return names.compactMap { scopesByName[$0] }
    }

    /// Passes the routes of a change of the catalog to `body`, some maybe twice.
    package func route(catalog change: Change, _ body: (ChangeRoute) -> Void) {
        if case .release = change.kind {
            for (name, scope) in scopesByName where name.database == change.database { scope.all.forEach(body) }
            return
        }
        let renamed: [Scope] = change.newName.map { scopes(database: $0.database, collection: $0.collection) } ?? []
        for scope in scopes(database: change.database, collection: change.collection) + renamed { scope.all.forEach(body) }
    }

    /// Passes the routes of a document's change to `body`, some maybe twice, until it returns true.
    /// Returns whether it did. `new` and `old` are the versions; no bytes: there is none.
    @inline(__always)
    package func route(
        _ operation: ChangeOperations, key: UnsafeRawBufferPointer, new: ValueBytes, old: ValueBytes, in scope: Scope,
        _ body: (ChangeRoute) -> Bool
    ) -> Bool {
        func offer(_ route: ChangeRoute) -> Bool { route.operations.contains(operation) && body(route) }
        if !scope.unindexed.isEmpty, scope.unindexed.contains(where: offer) { return true }
        if scope.indexes.isEmpty { return false }
        var old: ValueBytes = old
        if old.isEmpty, operation != .insert {
            if (operation == .update ? scope.needingUpdateImages : scope.needingDeleteImages).contains(where: offer) {
                return true
            }
            if operation == .delete {
                stub.removeAll()
                stub.writeStub(key: key)
                old = stub.bytes
            }
        }
        return (!new.isEmpty && probe(new, in: scope, offer)) || (!old.isEmpty && probe(old, in: scope, offer))
    }

    @inline(__always)
    private func probe(_ document: ValueBytes, in scope: Scope, _ offer: (ChangeRoute) -> Bool) -> Bool {
        for index in scope.indexes where index.findsHits(in: document) {
            for routes in exchange(&index.hits, with: []).lazy.compactMap({ index.routes[$0] }) {
                let isChecked: Bool = routes.count <= Self.checkedCountMax
                if routes.contains(where: { (!isChecked || holds($0.residual, document)) && offer($0) }) { return true }
            }
        }
        return false
    }

    private func holds(_ conditions: [ChangeRoute.Condition], _ document: ValueBytes) -> Bool {
        typealias Search = (hash: ValueHash, hashes: Set<HashedValue>, isFound: Bool)
        return conditions.allSatisfy { condition in
            var search: Search = (hash, condition.hashes, false)
            withUnsafeMutablePointer(to: &search) { pointer in
                condition.path.eachValue(in: document, expandsIndexed: true, pointer) { context, value, byteCount in
                    let search = context!.assumingMemoryBound(to: Search.self)
                    search.pointee.isFound = search.pointee.hashes.contains(
                        HashedValue(ValueBytes(start: value, count: byteCount), search.pointee.hash))
                    return search.pointee.isFound
                }
            }
            return search.isFound
        }
    }
}
