import Glibc
import NexaWire

/// The bytes of a request, with the positions that differ between requests. It is built once; each request is then a copy with
/// those positions replaced. The memory is never freed.
struct RequestTemplate: @unchecked Sendable {
    // Sendable: the memory is never written after `init`.
    private let bytes: UnsafeRawPointer
    let byteCount: Int
    private let patches: Patches
    private let text: RecordText?

    /// The positions in the request; nil if the request does not have the field.
    struct Patches {
        var keyDigits: Int?
        var nameDigits: Int?
        var emailDigits: Int?
        /// The position of the id in the `op_id`. The id counts up like the counter of a client.
        var operationDigits: Int?
        /// The position of the first letter of `text`.
        var text: Int?
        var age: Int?
        /// The position of one byte with a number below 128.
        var limit: Int?
    }

    /// Copies `bytes`. `age` is patched as one byte, a MessagePack positive fixint.
    private init(_ bytes: [UInt8], _ patches: Patches, _ text: RecordText?) {
        let memory = malloc(max(1, bytes.count))!
        bytes.withUnsafeBytes { memory.copyMemory(from: $0.baseAddress!, byteCount: $0.count) }
        self.bytes = UnsafeRawPointer(memory)
        byteCount = bytes.count
        self.patches = patches
        self.text = text
    }

    /// Finds the positions by the marker texts in `bytes`.
    init(finding bytes: [UInt8], text: RecordText? = nil, ageAt age: Int? = nil, limitAt limit: Int? = nil) {
        var patches = Patches(text: text?.offset(in: bytes), age: age, limit: limit)
        patches.keyDigits = Self.offset(of: Marker.key, in: bytes)
        patches.operationDigits = Self.offset(of: Marker.operation, in: bytes)
        let first = Self.offset(of: Marker.serial, in: bytes)
        patches.nameDigits = first
        if let first { patches.emailDigits = Self.offset(of: Marker.serial, in: bytes, from: first + Marker.serial.utf8.count) }
        self.init(bytes, patches, text)
    }

    @inline(__always)
    func write(to target: UnsafeMutableRawPointer, id: UInt64, age: UInt8, limit: UInt8) {
        if let text, let offset = patches.text {
            let behind = offset + text.byteCount
            memcpy(target, bytes, offset)
            memcpy(target + offset, text.letters(of: id), text.byteCount)
            memcpy(target + behind, bytes + behind, byteCount - behind)
        } else {
            memcpy(target, bytes, byteCount)
        }
        if let offset = patches.keyDigits {
            BenchRecord.writeDigits(BenchRecord.keyNumber(of: id), count: BenchRecord.keyDigitCount, to: target + offset)
        }
        if let offset = patches.operationDigits {
            BenchRecord.writeDigits(id, count: BenchRecord.keyDigitCount, to: target + offset)
        }
        if let offset = patches.nameDigits {
            BenchRecord.writeDigits(BenchRecord.serial(of: id), count: BenchRecord.serialDigitCount, to: target + offset)
            if let copy = patches.emailDigits { memcpy(target + copy, target + offset, BenchRecord.serialDigitCount) }
        }
        if let offset = patches.age { target.storeBytes(of: age, toByteOffset: offset, as: UInt8.self) }
        if let offset = patches.limit { target.storeBytes(of: limit, toByteOffset: offset, as: UInt8.self) }
    }

    /// The document with marker texts. Its last byte is the age.
    static func document(withKey: Bool, text: RecordText?) -> MessagePackValue {
        var fields: [MessagePackValue.Entry] = []
        if withKey { fields.append(.init("_id", .string("user" + Marker.key))) }
        fields.append(.init("name", .string("User " + Marker.serial)))
        fields.append(.init("email", .string("user" + Marker.serial + "@example.com")))
        if let text { fields.append(text.template) }
        fields.append(.init("age", 18))
        return .map(fields)
    }

    /// Texts that are replaced by digits in each request. No other part of a request contains them.
    enum Marker {
        static let key = "999999999999"
        static let serial = "888888888"
        static let operation = "777777777777"
    }

    private static func offset(of text: String, in bytes: [UInt8], from start: Int = 0) -> Int? {
        offset(of: Array(text.utf8), in: bytes, from: start)
    }

    static func offset(of wanted: [UInt8], in bytes: [UInt8], from start: Int = 0) -> Int? {
        guard bytes.count >= wanted.count, start <= bytes.count - wanted.count else { return nil }
        return (start...(bytes.count - wanted.count)).first { at in bytes[at..<(at + wanted.count)].elementsEqual(wanted) }
    }
}
