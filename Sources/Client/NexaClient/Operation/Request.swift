import NexaWire

/// One request, independent of a connection: without the fields that depend on the attempt (time left, position, operation id).
///
/// `collection` and `key` stay strings and are written directly to the connection's output. All other fields are in `fields`,
/// encoded once, so that a retry only copies them. A read of one document has no `fields` and allocates no memory.
package struct Request: Sendable {
    package private(set) var type: MessageType
    package let isWrite: Bool
    /// Whether the node recognises a repetition of this write by its operation id. Changes of accounts have none.
    package let takesOperationID: Bool
    /// A write that can be repeated without an `op_id`.
    var isIdempotent: Bool {
        switch type {
        case .createConsumer, .advanceConsumer, .dropConsumer, .openChannel, .channelWrite, .dropChannel: true
        default: false
        }
    }
    package var database: String?
    package var collection: String?
    package var key: DocumentValue?
    /// Encoded entries of the payload: name, value, name, value.
    package private(set) var fields: [UInt8] = []
    package private(set) var fieldCount = 0
    /// For requests to which the node answers how far it has come when its time is over: it gets this much less time than the
    /// client waits, so that the answer arrives before the client's deadline.
    package var answerMilliseconds = 0
    /// False if the caller handles MOVED.
    var followsRedirects: Bool = true
    /// The caller's W3C trace context.
    package var traceparent: String?
    /// Why this request must not be sent. It is thrown with the errors of `checkNames`, because cursors are created without
    /// throwing.
    var refusal: NexaError?

    package init(
        _ type: MessageType, isWrite: Bool = false, database: String? = nil, collection: String? = nil, key: DocumentValue? = nil
    ) {
        self.type = type
        self.isWrite = isWrite
        takesOperationID = isWrite && type.takes(.opID)
        self.database = database
        self.collection = collection
        self.key = key
    }

    /// Adds the entries that `body` writes. `body` returns their number.
    package mutating func add<E: Error>(_ body: (OutputBytes) throws(E) -> Int) throws(E) {
        let output = OutputBytes(capacity: 512)
        output.append(fields)
        fieldCount += try body(output)
        fields = [UInt8](output.bytes)
    }

    package mutating func add(_ name: StaticString, _ value: DocumentValue?) {
        guard let value else { return }
        add { output in
            output.writeString(name)
            value.encode(into: output)
            return 1
        }
    }

    mutating func add(_ name: StaticString, scalar value: (some ScalarField)?) {
        if let value { add(name, value.documentValue) }
    }

    /// Copies the value once. Field names have fewer than 32 bytes, so they are a fixstr.
    mutating func add(_ name: StaticString, encoded value: EncodedValue?) {
        guard let value else { return }
        let key = UnsafeRawBufferPointer(start: name.utf8Start, count: name.utf8CodeUnitCount)
        precondition(key.count < 32)
        fields.reserveCapacity(fields.count + 1 + key.count + value.output.byteCount)
        fields.append(0xA0 | UInt8(key.count))
        fields.append(contentsOf: key)
        withExtendedLifetime(value.output) { fields.append(contentsOf: value.output.bytes) }
        fieldCount += 1
    }

    /// EXPLAIN with the fields of this query or search.
    func explained(check: Bool = false) -> Request {
        var request = self
        request.type = .explain
        if check { request.add("check", true) }
        return request
    }
}

/// The fields that one attempt adds to a request.
package struct Attempt: Sendable {
    /// The time left until the deadline; 0: no limit.
    package var timeoutMilliseconds: Int = 0
    /// The position that the node has to have reached before it answers a read.
    package var after: PositionToken?
    /// Whether only a read had returned `after`.
    package var followsRead = false
    package var operationID: OperationID?
    /// Whether the answer should contain the node's position.
    package var wantsToken = false

    package init() {}
}

/// Options of the client that are sent with every read, or with every write; encoded once.
package struct StandingFields: Sendable {
    package private(set) var bytes: [UInt8] = []
    package private(set) var count = 0

    package static func reads(_ configuration: ClientConfiguration) -> StandingFields {
        var fields = StandingFields()
        fields.add("read_concern", configuration.readConcern.map { .string($0.rawValue) })
        fields.add("max_staleness_ms", configuration.staleness.map { .int($0.milliseconds) })
        return fields
    }

    package static func writes(_ configuration: ClientConfiguration) -> StandingFields {
        var fields = StandingFields()
        switch configuration.writeConcern {
        case .nodes(let count): fields.add("w", .int(Int64(count)))
        case .majority: fields.add("w", "majority")
        case nil: break
        }
        fields.add("wtimeout_ms", configuration.writeConcernTimeout.map { .int($0.milliseconds) })
        fields.add("durability", configuration.durability.map { .string($0.rawValue) })
        return fields
    }

    private mutating func add(_ name: StaticString, _ value: DocumentValue?) {
        guard let value else { return }
        let output = OutputBytes()
        output.append(bytes)
        output.writeString(name)
        value.encode(into: output)
        bytes = [UInt8](output.bytes)
        count += 1
    }
}

extension Request {
    /// Writes the payload: the request's own fields, then those of the client and the attempt. Allocates memory only if the
    /// output has to grow.
    package func writePayload(_ attempt: Attempt, _ standing: StandingFields, into output: OutputBytes) {
        var count = fieldCount + standing.count
        if database != nil { count += 1 }
        if collection != nil { count += 1 }
        if key != nil { count += 1 }
        if attempt.timeoutMilliseconds > 0 { count += 1 }
        if attempt.after != nil { count += 1 }
        if attempt.operationID != nil { count += 1 }
        if traceparent != nil { count += 1 }
        output.writeMapHeader(count)
        if let database {
            output.writeString("database")
            output.writeString(database)
        }
        if let collection {
            output.writeString("collection")
            output.writeString(collection)
        }
        if let key {
            output.writeString("key")
            key.encode(into: output)
        }
        output.append(fields)
        output.append(standing.bytes)
        if attempt.timeoutMilliseconds > 0 {
            output.writeString("timeout_ms")
            output.writeInt(attempt.timeoutMilliseconds)
        }
        if let after = attempt.after {
            output.writeString("after")
            output.writeArrayHeader(2)
            output.writeUInt(after.epoch)
            output.writeUInt(after.lsn)
        }
        if let operationID = attempt.operationID {
            output.writeString("op_id")
            operationID.write(into: output)
        }
        if let traceparent {
            output.writeString("traceparent")
            output.writeString(traceparent)
        }
    }
}

extension Duration {
    package var nanoseconds: Int64 {
        let (seconds, attoseconds) = components
        return seconds &* 1_000_000_000 &+ attoseconds / 1_000_000_000
    }

    /// Whole milliseconds, rounded up, so that a positive duration never becomes 0.
    package var milliseconds: Int64 {
        let (seconds, attoseconds) = components
        return seconds &* 1000 &+ (attoseconds + 999_999_999_999_999) / 1_000_000_000_000_000
    }
}
