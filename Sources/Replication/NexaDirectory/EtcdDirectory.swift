import NexaCluster
import NexaReplication
import NexaWire

/// The keys of a directory in etcd (docs/internals/directory.md). Every method blocks. Nothing is
/// written periodically, so an etcd without compaction does not fill up.
///
/// Invariant: each transaction that changes entries or the set of clusters writes the key `changes`,
/// so the number of its writes is the directory's position.
package struct EtcdDirectory: Sendable {
    package typealias Change = (database: String, entry: DirectoryEntry?, over: StoredEntry)

    /// Of one read or swap. etcd's default `max-txn-ops` is 128.
    package static let batchCountMax: Int = 64

    private let keys: EtcdKeys

    package init(_ client: EtcdClient, name: String) { keys = EtcdKeys(client: client, prefix: "/nexadb/\(name)/directory/") }

    package static func batches<Element>(_ all: [Element]) -> [[Element]] {
        stride(from: 0, to: all.count, by: batchCountMax).map { Array(all[$0...].prefix(batchCountMax)) }
    }

    // MARK: Databases

    package func read(_ databases: [String] = []) throws(SharedRecordFailure) -> (entries: [StoredEntry], head: DirectoryHead) {
        let outcome: EtcdKeys.Outcome = try keys.transact(reads: headReads + databases.map { keys.read("databases/" + $0) })
        var entries: [StoredEntry] = []
        for found in outcome.found.suffix(databases.count) { entries.append(try found.first.map(Self.stored) ?? .absent) }
        return (entries, head(outcome))
    }

    /// Some entries from the name `start` on, and where the next ones begin.
    package func page(from start: String, changedAfter version: UInt64? = nil) throws(SharedRecordFailure)
        -> (entries: [(database: String, stored: StoredEntry)], next: String?)
    {
        let (pairs, next) = try keys.page(of: "databases/", from: start, changedAfter: version)
        var entries: [(database: String, stored: StoredEntry)] = []
        for (name, pair) in pairs { entries.append((name, try Self.stored(pair))) }
        return (entries, next)
    }

    package func readAll(changedAfter version: UInt64? = nil, _ body: (_ database: String, StoredEntry) -> Void)
        throws(SharedRecordFailure)
    {
        var next: String? = ""
        while let start = next {
            let page = try page(from: start, changedAfter: version)
            for (name, stored) in page.entries { body(name, stored) }
            next = page.next
        }
    }

    /// Applies all changes or none. The version is nil if an entry has changed since it was read,
    /// which may be by an earlier attempt of this call.
    /// - Parameter trusted: for claims, the head of the read that found the names free. They fail if
    ///   etcd has gone back since, or a rebuild has begun.
    package func swap(_ changes: [Change], after trusted: DirectoryHead? = nil) throws(SharedRecordFailure)
        -> (version: UInt64?, head: DirectoryHead)
    {
        var conditions: [MessagePackValue] = changes.map { keys.has("databases/" + $0.database, version: $0.over.version) }
        if let trusted {
            conditions += [
                keys.has("identity", version: trusted.identityVersion), keys.has("awaited/", version: 0),
                keys.has("changes", writeCountMin: trusted.position.changeCount),
            ]
        }
        var writes: [MessagePackValue] = changes.map { keys.write("databases/" + $0.database, $0.entry.map(Self.value)) }
        let isHandover: Bool = changes.contains { change in
            change.over.entry.map { $0.cluster != change.entry?.cluster || $0.generation != change.entry?.generation } ?? false
        }
        if isHandover { writes.append(keys.write("handovers", true)) }
        let outcome: EtcdKeys.Outcome = try keys.transact(if: conditions, writes + [countChange], reads: headReads)
        return (outcome.isApplied ? outcome.revision : nil, head(outcome))
    }

    static func stored(_ pair: EtcdKeys.Pair) throws(SharedRecordFailure) -> StoredEntry {
        guard let cluster = pair.value["cluster"]?.stringValue, let generation = pair.value["generation"]?.intValue,
            generation >= 0
        else { throw SharedRecordFailure("the key \(pair.key) does not hold an entry") }
        let entry = DirectoryEntry(
            cluster: cluster, generation: UInt64(generation), id: pair.value["id"]?.stringValue,
            lineage: pair.value["lineage"]?.stringValue)
        return StoredEntry(entry: entry, version: pair.version)
    }

    private static func value(_ entry: DirectoryEntry) -> MessagePackValue {
        var fields: [MessagePackValue.Entry] = [
            .init("cluster", .string(entry.cluster)), .init("generation", .uint(entry.generation)),
        ]
        if let id = entry.id { fields.append(.init("id", .string(id))) }
        if let lineage = entry.lineage { fields.append(.init("lineage", .string(lineage))) }
        return .map(fields)
    }

    // MARK: Clusters

    /// Sorted by id.
    package func clusters() throws(SharedRecordFailure) -> [DirectoryCluster] {
        var (all, next): ([DirectoryCluster], String?) = ([], "")
        while let start = next {
            let page = try keys.page(of: "clusters/", from: start)
            // A cluster's keys follow each other, and `addresses` is the first.
            for (name, pair) in page.pairs {
                let id = String(name.prefix { $0 != "/" })
                if name == id + "/addresses", let addresses = pair.value["addresses"]?.arrayValue, !addresses.isEmpty {
                    all.append(
                        DirectoryCluster(
                            id: id, addresses: addresses.compactMap(\.stringValue), gateway: pair.value["http"]?.stringValue))
                }
                guard all.last?.id == id else { continue }
                if name == id + "/draining" { all[all.count - 1].isDraining = true }
                if name == id + "/room" { all[all.count - 1].freeByteCount = pair.value.intValue.flatMap { UInt64(exactly: $0) } }
            }
            next = page.next
        }
        return all
    }

    func register(_ cluster: DirectoryCluster) throws(SharedRecordFailure) {
        _ = try keys.transact([registration(cluster), countChange])
    }

    package func setDraining(_ id: String, _ isDraining: Bool) throws(SharedRecordFailure) {
        _ = try keys.transact([keys.write("clusters/\(id)/draining", isDraining ? .bool(true) : nil)])
    }

    package func unregister(_ id: String) throws(SharedRecordFailure) {
        _ = try keys.transact([keys.write("clusters/\(id)/", nil), keys.write("awaited/" + id, nil), countChange])
    }

    /// Returns the lease with which the report ends.
    func reportRoom(_ byteCount: UInt64, of id: String, forSeconds seconds: Int) throws(SharedRecordFailure) -> String {
        try keys.put("clusters/\(id)/room", .uint(byteCount), forSeconds: seconds)
    }

    /// Returns false if it has expired.
    func renew(_ lease: String) throws(SharedRecordFailure) -> Bool { try keys.renew(lease) }

    private func registration(_ cluster: DirectoryCluster) -> MessagePackValue {
        keys.write(
            "clusters/\(cluster.id)/addresses",
            ["addresses": .array(cluster.addresses.map { .string($0) }), "http": cluster.gateway.map { .string($0) } ?? .null])
    }

    // MARK: The directory as a whole

    /// Fails if etcd takes no writes, and changes nothing: etcd checks its quota and the user's
    /// permissions before it compares.
    func probe() throws(SharedRecordFailure) {
        _ = try keys.transact(if: [keys.has("changes", version: UInt64(Int64.max))], [countChange])
    }

    /// Registers `missing`, makes the directory wait for `awaited`, and then sets `identity`. Returns
    /// false if another node has set the identity since `head`.
    func rebuild(
        after head: DirectoryHead, registering missing: [DirectoryCluster] = [], awaiting awaited: Set<String> = [],
        identity: (id: String, era: UInt64)? = nil
    ) throws(SharedRecordFailure) -> Bool {
        var writes: [MessagePackValue] = awaited.sorted().map { keys.write("awaited/" + $0, ["restored": false]) }
        writes += missing.map(registration)
        if let identity { writes.append(keys.write("identity", ["id": .string(identity.id), "era": .uint(identity.era)])) }
        for batch in Self.batches(writes) {
            guard try keys.transact(if: [keys.has("identity", version: head.identityVersion)], batch + [countChange]).isApplied
            else { return false }
        }
        return true
    }

    /// A restored cluster enters its databases last, and two of them do not wait for each other.
    func awaitAsRestored(_ id: String) throws(SharedRecordFailure) {
        _ = try keys.transact([keys.write("awaited/" + id, ["restored": true])])
    }

    /// Returns false if the cluster was asked anew since `awaited` was read.
    package func stopAwaiting(_ id: String, _ awaited: DirectoryHead.Awaited) throws(SharedRecordFailure) -> Bool {
        try keys.transact(if: [keys.has("awaited/" + id, version: awaited.version)], [keys.write("awaited/" + id, nil)]).isApplied
    }

    private var countChange: MessagePackValue { keys.write("changes", true) }
    private var headReads: [MessagePackValue] { ["identity", "changes", "handovers", "awaited/"].map(keys.read) }

    private func head(_ outcome: EtcdKeys.Outcome) -> DirectoryHead {
        var head = DirectoryHead()
        let identity: EtcdKeys.Pair? = outcome.found[0].first
        (head.id, head.identityVersion) = (identity?.value["id"]?.stringValue, identity?.version ?? 0)
        // The next era must fit into the catalog.
        let era: Int64 = min(identity?.value["era"]?.intValue ?? 0, 1 << 62)
        head.position = DirectoryPosition(era: UInt64(clamping: era), changeCount: outcome.found[1].first?.writeCount ?? 0)
        (head.handoverVersion, head.revision, head.term) = (outcome.found[2].first?.version ?? 0, outcome.revision, outcome.term)
        for pair in outcome.found[3] {
            head.awaited[keys.name(of: pair, in: "awaited/")] = .init(
                version: pair.version, isRestored: pair.value["restored"] == true)
        }
        return head
    }
}
