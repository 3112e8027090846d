/// Builds a request to the node: one frame whose payload is a map, written directly in its final form. JSON from the client is
/// translated to MessagePack in place, without decoding it into values.

import NexaWire

struct NodeRequest: ~Copyable {
    let type: MessageType
    let output: OutputBytes
    private let mark: FrameMark
    private var count: UInt16 = 0

    init(_ type: MessageType, capacity: Int = 256) { self.init(type, into: OutputBytes(capacity: capacity)) }

    /// `output` is empty. The flag `token` asks for the node's position in every answer.
    init(_ type: MessageType, into output: OutputBytes) {
        self.type = type
        self.output = output
        mark = output.beginFrame(type, flags: .token)
        // The header of a map with a two-byte count; `frame` fills in the count.
        output.appendU8(0xDE)
        output.appendBE(UInt16(0))
    }

    /// Writes the name of a field; the value has to follow.
    private mutating func name(_ name: StaticString) {
        count += 1
        precondition(name.utf8CodeUnitCount < 32, "a fixstr")
        output.appendU8(0xA0 | UInt8(truncatingIfNeeded: name.utf8CodeUnitCount))
        output.append(text: name)
    }

    mutating func add(_ field: StaticString, _ value: String) {
        name(field)
        output.writeString(value)
    }

    mutating func add(_ field: StaticString, id: DocumentKey) {
        name(field)
        id.bytes.withUnsafeBytes { output.writeID(key: $0) }
    }

    mutating func add(_ field: StaticString, optional value: String?) {
        if let value { add(field, value) }
    }

    mutating func add(_ field: StaticString, _ value: Int) {
        name(field)
        output.writeInt(value)
    }

    mutating func add(_ field: StaticString, _ value: UInt64) {
        name(field)
        output.writeUInt(value)
    }

    mutating func add(_ field: StaticString, _ value: Bool) {
        name(field)
        output.writeBool(value)
    }

    /// Adds a value that is already MessagePack.
    mutating func add(_ field: StaticString, raw value: UnsafeRawBufferPointer) {
        name(field)
        output.writeRaw(value)
    }

    mutating func add(named field: String, raw value: UnsafeRawBufferPointer) {
        count += 1
        output.writeString(field)
        output.writeRaw(value)
    }

    mutating func add(_ field: StaticString, binary value: [UInt8]) {
        name(field)
        value.withUnsafeBytes { output.writeBin($0) }
    }

    /// Adds a field whose value, exactly one, `body` writes.
    mutating func add<Failure: Error>(_ field: StaticString, _ body: (OutputBytes) throws(Failure) -> Void) throws(Failure) {
        name(field)
        try body(output)
    }

    /// Completes the frame and answers it.
    consuming func frame() -> OutputBytes {
        output.storeBE(count, at: mark.payloadOffset + 1)
        output.endFrame(mark)
        return output
    }
}
