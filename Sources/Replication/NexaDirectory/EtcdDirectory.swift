import NIOCore
import NexaCluster
import NexaReplication
import NexaWire

/// The keys of a directory in etcd (docs/internals/moves.md). Every method blocks, for at most a
/// few seconds. Nothing is written periodically, so an etcd without compaction does not fill up.
package struct EtcdDirectory: Sendable {
    package typealias Change = (database: String, entry: DirectoryEntry?, over: StoredEntry)

    /// Of one read or swap. etcd's default `max-txn-ops` is 128.
    package static let batchCountMax: Int = 64
    private static let pageCount: Int = 500

    private let client: EtcdClient
    private let databasePrefix: String
    private let clusterPrefix: String

    package init(_ client: EtcdClient, name: String) {
        self.client = client
        (databasePrefix, clusterPrefix) = ("/nexadb/\(name)/directory/databases/", "/nexadb/\(name)/directory/clusters/")
    }

    // MARK: Databases

    package func read(_ databases: [String]) throws(SharedRecordFailure) -> [StoredEntry] {
        let reads: [MessagePackValue] = databases.map { ["request_range": ["key": Self.text(databasePrefix + $0)]] }
        let responses: [MessagePackValue] = try call("kv/txn", ["success": .array(reads)])["responses"]?.arrayValue ?? []
        guard responses.count == databases.count else { throw SharedRecordFailure("not an etcd response") }
        return try responses.map { response throws(SharedRecordFailure) in
            guard let pair = response["response_range"]?["kvs"]?[0] else { return .absent }
            return try Self.stored(try Pair(pair))
        }
    }

    package func readAll(_ body: (_ database: String, StoredEntry) -> Bool) throws(SharedRecordFailure) {
        try scan(databasePrefix) { name, pair throws(SharedRecordFailure) in body(name, try Self.stored(pair)) }
    }

    /// Applies all changes or none. Returns their version, or nil if an entry has changed since it
    /// was read, which may be by an earlier attempt of this call.
    package func swap(_ changes: [Change]) throws(SharedRecordFailure) -> UInt64? {
        let comparisons: [MessagePackValue] = changes.map {
            [
                "key": Self.text(databasePrefix + $0.database), "target": "MOD", "result": "EQUAL",
                "mod_revision": .string("\($0.over.version)"),
            ]
        }
        let writes: [MessagePackValue] = changes.map { change in
            Self.write(
                databasePrefix + change.database,
                change.entry.map { ["cluster": .string($0.cluster), "generation": .uint($0.generation)] })
        }
        let response: MessagePackValue = try call("kv/txn", ["compare": .array(comparisons), "success": .array(writes)])
        return response["succeeded"] == true ? Self.number(response["header"]?["revision"]) : nil
    }

    // MARK: Clusters

    /// Sorted by id.
    package func clusters() throws(SharedRecordFailure) -> [DirectoryCluster] {
        var all: [DirectoryCluster] = []
        // A cluster's keys follow each other, and `addresses` is the first.
        try scan(clusterPrefix) { name, pair in
            let id = String(name.prefix { $0 != "/" })
            if name == id + "/addresses", let addresses = pair.value["addresses"]?.arrayValue, !addresses.isEmpty {
                all.append(
                    DirectoryCluster(
                        id: id, addresses: addresses.compactMap(\.stringValue), gateway: pair.value["http"]?.stringValue))
            }
            guard all.last?.id == id else { return true }
            if name == id + "/draining" { all[all.count - 1].isDraining = true }
            if name == id + "/room" { all[all.count - 1].freeByteCount = pair.value.intValue.flatMap { UInt64(exactly: $0) } }
            return true
        }
        return all
    }

    package func register(_ cluster: DirectoryCluster) throws(SharedRecordFailure) {
        let record: MessagePackValue = [
            "addresses": .array(cluster.addresses.map { .string($0) }), "http": cluster.gateway.map { .string($0) } ?? .null,
        ]
        try apply([Self.write("\(clusterPrefix)\(cluster.id)/addresses", record)])
    }

    package func setDraining(_ id: String, _ isDraining: Bool) throws(SharedRecordFailure) {
        try apply([Self.write("\(clusterPrefix)\(id)/draining", isDraining ? .bool(true) : nil)])
    }

    package func unregister(_ id: String) throws(SharedRecordFailure) {
        try apply(["addresses", "draining", "room"].map { Self.write("\(clusterPrefix)\(id)/\($0)", nil) })
    }

    /// Returns the lease with which the report ends.
    package func reportRoom(_ byteCount: UInt64, of id: String, forSeconds seconds: Int) throws(SharedRecordFailure) -> String {
        guard let lease = try call("lease/grant", ["TTL": .string("\(seconds)")])["ID"]?.stringValue else {
            throw SharedRecordFailure("etcd has granted no lease")
        }
        _ = try call(
            "kv/put",
            ["key": Self.text("\(clusterPrefix)\(id)/room"), "value": Self.text("\(byteCount)"), "lease": .string(lease)])
        return lease
    }

    /// Returns false if it has expired.
    package func renew(_ lease: String) throws(SharedRecordFailure) -> Bool {
        Self.number(try call("lease/keepalive", ["ID": .string(lease)])["result"]?["TTL"]) ?? 0 > 0
    }

    // MARK: etcd's JSON gateway

    struct Pair {
        let key: String
        /// Null if it is not JSON.
        let value: MessagePackValue
        let version: UInt64

        init(_ pair: MessagePackValue) throws(SharedRecordFailure) {
            guard let key = pair["key"]?.stringValue.flatMap(Base64.decode), let version = number(pair["mod_revision"]),
                let bytes = Base64.decode(pair["value"]?.stringValue ?? "")
            else { throw SharedRecordFailure("not an etcd response") }
            (self.key, self.version) = (String(decoding: key, as: UTF8.self), version)
            value = bytes.withUnsafeBytes { try? JSONParser.parse($0) }.flatMap { try? MessagePackValue(decoding: $0) } ?? .null
        }
    }

    static func stored(_ pair: Pair) throws(SharedRecordFailure) -> StoredEntry {
        guard let cluster = pair.value["cluster"]?.stringValue, let generation = pair.value["generation"]?.intValue,
            generation >= 0
        else { throw SharedRecordFailure("the key \(pair.key) does not hold an entry") }
        return StoredEntry(entry: DirectoryEntry(cluster: cluster, generation: UInt64(generation)), version: pair.version)
    }

    /// Passes each key without `prefix`, which ends with a slash, until `body` returns false.
    private func scan(_ prefix: String, _ body: (String, Pair) throws(SharedRecordFailure) -> Bool) throws(SharedRecordFailure) {
        var start: String = prefix
        while true {
            let page: MessagePackValue = try call(
                "kv/range",
                ["key": Self.text(start), "range_end": Self.text(prefix.dropLast() + "0"), "limit": .string("\(Self.pageCount)")])
            let first: String = start
            for each in page["kvs"]?.arrayValue ?? [] {
                let pair: Pair = try Pair(each)
                guard try body(String(decoding: pair.key.utf8.dropFirst(prefix.utf8.count), as: UTF8.self), pair) else { return }
                start = pair.key + "\0"
            }
            guard page["more"] == true else { return }
            guard first.utf8.lexicographicallyPrecedes(start.utf8) else { throw SharedRecordFailure("not an etcd response") }
        }
    }

    private func apply(_ writes: [MessagePackValue]) throws(SharedRecordFailure) {
        _ = try call("kv/txn", ["success": .array(writes)])
    }

    private func call(_ path: String, _ body: MessagePackValue) throws(SharedRecordFailure) -> MessagePackValue {
        do {
            return try client.perform(EtcdRequest(path: "/v3/" + path, body: JSONText.write(body))).wait().body
        } catch {
            throw error as? SharedRecordFailure ?? SharedRecordFailure("\(error)")
        }
    }

    /// Deletes the key if there is no value.
    private static func write(_ key: String, _ value: MessagePackValue?) -> MessagePackValue {
        guard let value else { return ["request_delete_range": ["key": text(key)]] }
        return ["request_put": ["key": text(key), "value": text(JSONText.write(value))]]
    }

    private static func text(_ text: some StringProtocol) -> MessagePackValue { EtcdRequest.text(text.utf8) }
    private static func number(_ value: MessagePackValue?) -> UInt64? { value?.stringValue.flatMap { UInt64($0) } }
}
