/// Translates the headers that apply to every read or every write into fields of the node's request. Only their form is checked
/// here; the node checks the values.

import CSupport
import HTTPTypes
import NexaDocuments
import NexaWire

extension NodeRequest {
    /// Adds the database and the collection.
    mutating func add(_ target: Target, _ exchange: Exchange) {
        add("database", optional: target.database ?? exchange.database)
        add("collection", target.collection)
    }

    mutating func add(after position: PositionToken) {
        add("after") { output in
            output.writeArrayHeader(2)
            output.writeUInt(position.epoch)
            output.writeUInt(position.lsn)
        }
    }

    /// Adds the options for the consistency of a read, and its time limit.
    mutating func addReadOptions(_ exchange: Exchange) throws(Problem) {
        let fields = exchange.request.headers
        if let token = fields[.nexaAfter] {
            guard let position = PositionToken(text: token) else {
                throw Self.bad(.nexaAfter, "must be EPOCH:LSN, as returned in X-Nexa-Token")
            }
            add(after: position)
        }
        add("read_concern", optional: fields[.nexaReadConcern])
        try add("max_staleness_ms", .nexaMaxStaleness, fields)
        try add("wait_ms", .nexaWait, fields)
        try add("timeout_ms", .nexaTimeout, fields)
    }

    /// Adds the options for what a write's answer waits for, and its operation id. `part` numbers the writes that belong to one
    /// HTTP request. `digest` stands for the write's data when the node compares a retry with the first attempt.
    mutating func addWriteOptions(_ exchange: Exchange, part: Int = 0, digest: UInt64? = nil) throws(Problem) {
        try addAcknowledgementOptions(exchange)
        guard let key = exchange.request.headers[.idempotencyKey] else { return }
        guard type.takes(.opID) else { return try exchange.checkKeyless() }
        let suffix: [UInt8] = digest.map { withUnsafeBytes(of: $0.bigEndian) { Array($0) } } ?? []
        add("op_id", binary: try Self.operationID(key, exchange, part: part) + suffix + Self.tag(exchange))
    }

    /// Names the database, so that its later owners learn of the write. A retry at the first URL may
    /// reach one of them.
    private static func tag(_ exchange: Exchange) -> [UInt8] {
        var database: String? = exchange.pathDatabase ?? exchange.database
        if case .databaseRename(let renamed) = exchange.route { database = renamed }
        // The default database does not move.
        return database.map(Receipt.tag(of:)) ?? []
    }

    /// Adds only what the answer waits for, to a write that is applied once without an operation id.
    mutating func addAcknowledgementOptions(_ exchange: Exchange) throws(Problem) {
        let fields = exchange.request.headers
        if let text = fields[.nexaWriteConcern] {
            if let count = Int(text) { add("w", count) } else { add("w", text) }
        }
        try add("wtimeout_ms", .nexaWriteTimeout, fields)
        try add("timeout_ms", .nexaTimeout, fields)
        add("durability", optional: fields[.nexaDurability])
    }

    private mutating func add(_ field: StaticString, _ name: RequestHeader, _ fields: RequestHeaders) throws(Problem) {
        guard let text = fields[name] else { return }
        guard let number = Int(text), number >= 0 else { throw Self.bad(name, "must be an integer number of milliseconds") }
        add(field, number)
    }

    /// The 24 bytes of the operation id: a digest of the key, the client's identity and the request. So a repeated request has
    /// the same id on every connection and node, and a client never gets the answer to another client's write with the same
    /// key.
    private static func operationID(_ key: String, _ exchange: Exchange, part: Int) throws(Problem) -> [UInt8] {
        guard (1...255).contains(key.utf8.count) else { throw bad(.idempotencyKey, "must be 1 to 255 bytes") }
        let id = OutputBytes(capacity: 64)
        var name = [
            exchange.identity.name, exchange.method.rawValue, exchange.database ?? "",
            String(decoding: exchange.request.head.target, as: UTF8.self), key,
        ].joined(separator: "\0")
        name.withUTF8 { bytes in
            for seed in UInt64(1)...3 { id.appendBE(nexa_xxh3(bytes.baseAddress, bytes.count, seed &+ UInt64(part) << 8)) }
        }
        return Array(id.bytes)
    }

    fileprivate static func bad(_ name: RequestHeader, _ what: String) -> Problem {
        Problem(.badRequest, "The header \(name.rawName) \(what)", details: [.init("header", .string(name.rawName.description))])
    }
}

extension Exchange {
    /// Refuses an `Idempotency-Key` on a request whose retry the node would apply again.
    func checkKeyless() throws(Problem) {
        guard request.headers.contains(.idempotencyKey) else { return }
        throw NodeRequest.bad(.idempotencyKey, "does not apply to this request: a retry would be executed again")
    }
}

extension PositionToken {
    /// `EPOCH:LSN`.
    init?(text: String) {
        let parts = text.split(separator: ":", omittingEmptySubsequences: false)
        guard parts.count == 2, let epoch = UInt64(parts[0]), let lsn = UInt64(parts[1]) else { return nil }
        self.init(epoch: epoch, lsn: lsn)
    }
}
