import NIOCore
import NexaCluster
import NexaReplication
import NexaWire

/// The keys of etcd below a prefix, with JSON values. Every call blocks.
struct EtcdKeys: Sendable {
    struct Pair {
        let key: String
        /// Null if it is not JSON.
        let value: MessagePackValue
        /// etcd's `mod_revision`.
        let version: UInt64
        /// Since the key was created; etcd's `version`.
        let writeCount: UInt64

        init(_ pair: MessagePackValue) throws(SharedRecordFailure) {
            guard let key = pair["key"]?.stringValue.flatMap(Base64.decode), let version = number(pair["mod_revision"]),
                let bytes = Base64.decode(pair["value"]?.stringValue ?? "")
            else { throw SharedRecordFailure("not an etcd response") }
            (self.key, self.version, writeCount) = (String(decoding: key, as: UTF8.self), version, number(pair["version"]) ?? 0)
            value = bytes.withUnsafeBytes { try? JSONParser.parse($0) }.flatMap { try? MessagePackValue(decoding: $0) } ?? .null
        }
    }

    struct Outcome {
        let isApplied: Bool
        /// What each of the reads has found, after the writes.
        let found: [[Pair]]
        let revision: UInt64
        let term: String
    }

    private static let pageCount: Int = 500

    let client: EtcdClient
    let prefix: String

    // MARK: The parts of a transaction

    /// A key that ends with a slash stands for all below it.
    func read(_ key: String) -> MessagePackValue { ["request_range": .map(range(key))] }

    /// Deletes the key if there is no value.
    func write(_ key: String, _ value: MessagePackValue?) -> MessagePackValue {
        guard let value else { return ["request_delete_range": .map(range(key))] }
        return ["request_put": ["key": Self.text(prefix + key), "value": Self.text(JSONText.write(value))]]
    }

    /// Version 0: it does not exist.
    func has(_ key: String, version: UInt64) -> MessagePackValue {
        .map(range(key) + [.init("target", "MOD"), .init("result", "EQUAL"), .init("mod_revision", .string("\(version)"))])
    }

    func has(_ key: String, writeCountMin count: UInt64) -> MessagePackValue {
        let below: MessagePackValue = .string("\(Int64(clamping: count) - 1)")
        return .map(range(key) + [.init("target", "VERSION"), .init("result", "GREATER"), .init("version", below)])
    }

    // MARK: Requests

    /// The reads are made whether or not the conditions hold.
    func transact(if conditions: [MessagePackValue] = [], _ writes: [MessagePackValue] = [], reads: [MessagePackValue] = [])
        throws(SharedRecordFailure) -> Outcome
    {
        let response: MessagePackValue = try call(
            "kv/txn",
            [
                "compare": .array(conditions), "success": .array(writes + reads),
                "failure": .array(conditions.isEmpty ? [] : reads),
            ])
        let results: ArraySlice<MessagePackValue> = (response["responses"]?.arrayValue ?? []).suffix(reads.count)
        guard results.count == reads.count, let header = response["header"], let revision = Self.number(header["revision"]) else {
            throw SharedRecordFailure("not an etcd response")
        }
        var found: [[Pair]] = []
        for result in results { found.append(try Self.pairs(result["response_range"])) }
        return Outcome(
            isApplied: response["succeeded"] == true, found: found, revision: revision,
            term: "\(header["cluster_id"]?.stringValue ?? "") \(header["raft_term"]?.stringValue ?? "")")
    }

    /// The keys below `folder` from `start` on, and the start of the next page. With `changedAfter`,
    /// etcd reads the whole folder and returns only the keys of later versions.
    func page(of folder: String, from start: String = "", changedAfter version: UInt64? = nil) throws(SharedRecordFailure)
        -> (pairs: [(name: String, pair: Pair)], next: String?)
    {
        var fields: [MessagePackValue.Entry] = [
            .init("key", Self.text(prefix + folder + start)), .init("range_end", Self.text(prefix + folder.dropLast() + "0")),
            .init("limit", .string("\(Self.pageCount)")),
        ]
        if let version { fields.append(.init("min_mod_revision", .string("\(version &+ 1)"))) }
        let page: MessagePackValue = try call("kv/range", .map(fields), isSlow: version != nil)
        let pairs: [(name: String, pair: Pair)] = try Self.pairs(page).map { (name(of: $0, in: folder), $0) }
        guard page["more"] == true else { return (pairs, nil) }
        guard let next = pairs.last.map({ $0.name + "\0" }), start.utf8.lexicographicallyPrecedes(next.utf8) else {
            throw SharedRecordFailure("not an etcd response")
        }
        return (pairs, next)
    }

    func name(of pair: Pair, in folder: String) -> String {
        String(decoding: pair.key.utf8.dropFirst(prefix.utf8.count + folder.utf8.count), as: UTF8.self)
    }

    /// Returns the lease with which the key ends.
    func put(_ key: String, _ value: MessagePackValue, forSeconds seconds: Int) throws(SharedRecordFailure) -> String {
        guard let lease = try call("lease/grant", ["TTL": .string("\(seconds)")])["ID"]?.stringValue else {
            throw SharedRecordFailure("etcd has granted no lease")
        }
        _ = try call(
            "kv/put", ["key": Self.text(prefix + key), "value": Self.text(JSONText.write(value)), "lease": .string(lease)])
        return lease
    }

    /// Returns false if it has expired.
    func renew(_ lease: String) throws(SharedRecordFailure) -> Bool {
        Self.number(try call("lease/keepalive", ["ID": .string(lease)])["result"]?["TTL"]) ?? 0 > 0
    }

    private func call(_ path: String, _ body: MessagePackValue, isSlow: Bool = false) throws(SharedRecordFailure)
        -> MessagePackValue
    {
        do {
            return try client.perform(EtcdRequest(path: "/v3/" + path, body: JSONText.write(body), isSlow: isSlow)).wait().body
        } catch {
            throw error as? SharedRecordFailure ?? SharedRecordFailure("\(error)")
        }
    }

    private func range(_ key: String) -> [MessagePackValue.Entry] {
        [.init("key", Self.text(prefix + key))]
            + (key.utf8.last == UInt8(ascii: "/") ? [.init("range_end", Self.text(prefix + key.dropLast() + "0"))] : [])
    }

    private static func pairs(_ range: MessagePackValue?) throws(SharedRecordFailure) -> [Pair] {
        try (range?["kvs"]?.arrayValue ?? []).map(Pair.init)
    }

    private static func text(_ text: String) -> MessagePackValue { EtcdRequest.text(text.utf8) }
    private static func number(_ value: MessagePackValue?) -> UInt64? { value?.stringValue.flatMap { UInt64($0) } }
}
