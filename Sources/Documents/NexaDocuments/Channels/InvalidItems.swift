import NexaDocumentModel
import NexaWire

/// Isolates the items that make the payload of a CHANNEL_WRITE invalid: by their depth, their UTF-8
/// or their keys. Otherwise one such record would fail its batch at every attempt, and the channel
/// could never pass it. Each is replaced by a `bin` of its bytes, which is no document or
/// operation, and so becomes a dead letter.
package enum InvalidItems {
    /// The payload and the array are above an item.
    private static let depthMax: Int = nestingDepthMax - 2

    /// Returns nil if the payload is malformed or has no dead letters. The result has to be validated.
    package static func isolate(in payload: UnsafeRawBufferPointer) -> OutputBytes? {
        var (reader, hasDeadLetters): (MessagePackReader, Bool) = (MessagePackReader(payload), false)
        guard let count = try? reader.readMapHeader() else { return nil }
        let output = OutputBytes(capacity: payload.count + 64)
        output.writeMapHeader(count)
        for _ in 0..<count {
            guard let key = try? reader.readRawValue(), let value = try? reader.readRawValue() else { return nil }
            let name: String = key.textBytes?.text ?? ""
            hasDeadLetters = hasDeadLetters || (name == "dead_letters" && value.textBytes != nil)
            output.writeRaw(key)
            var items = MessagePackReader(value)
            guard ["documents", "operations", "rejected"].contains(name), let itemCount = try? items.readArrayHeader() else {
                output.writeRaw(value)
                continue
            }
            output.writeArrayHeader(itemCount)
            while let item = try? items.readRawValue() {
                if payloadIsValid(item, depthMax: depthMax) {
                    output.writeRaw(item)
                } else if name == "rejected" {
                    let record: UnsafeRawBufferPointer = findValue("record", in: item) ?? item
                    let reason: String = findValue("error", in: item)?.textBytes?.text ?? ""
                    let bytes = Array(record.textBytes ?? record)
                    MessagePackValue.map([.init("record", .binary(bytes)), .init("error", .string(reason))]).encode(into: output)
                } else {
                    output.writeBin(item)
                }
            }
        }
        return hasDeadLetters && reader.position == payload.count ? output : nil
    }

    /// Why `item` was isolated; nil for any other item.
    static func fault(of item: UnsafeRawBufferPointer) -> DocumentError? {
        var reader = MessagePackReader(item)
        guard let bytes = try? reader.readBinBytes() else { return nil }
        return validate(bytes, depthMax: depthMax).error.map { DocumentError($0) }
    }
}
