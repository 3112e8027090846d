import NexaWire

/// A document in the form that the node stores: the MessagePack bytes of one map, with its entries in order.
///
/// Values are decoded only when they are read, so forwarding a document costs no more than copying its bytes. Finding a field
/// reads the entries before it. Two documents are equal if their bytes are: the same entries in the same order and encoding.
/// The bytes come from a literal, an encoder or a node. A node is not trusted: every access checks lengths, and a damaged value
/// is treated as missing.
public struct Document: Sendable, Hashable {
    /// One MessagePack map.
    package private(set) var bytes: [UInt8]
    /// Not part of the value: equality ignores it.
    var omittedFields: [OmittedField] = []

    /// No entries.
    public init() { bytes = [0x80] }

    public init(_ entries: some Sequence<(String, DocumentValue)>) {
        let output = OutputBytes(capacity: 256)
        var count = 0
        var omitted: [OmittedField] = []
        for (name, value) in entries {
            value.collectOmittedFields(under: name, into: &omitted)
            output.writeString(name)
            value.encode(into: output)
            count += 1
        }
        bytes = Document.map(of: count, output.bytes)
        omittedFields = omitted
    }

    public static func == (one: Document, other: Document) -> Bool { one.bytes == other.bytes }
    public func hash(into hasher: inout Hasher) { hasher.combine(bytes) }

    /// From the bytes of one MessagePack map.
    public init(messagePack: [UInt8]) throws(NexaError) {
        let isOneMap = messagePack.withUnsafeBytes { raw in
            var reader = MessagePackReader(raw)
            return reader.nextKind == .map && (try? reader.skipValue()) != nil && reader.isAtEnd
        }
        guard isOneMap else { throw NexaError(.validation, "The bytes are not one MessagePack map") }
        bytes = messagePack
    }

    /// From bytes that were checked to be one map.
    package init(copying bytes: UnsafeRawBufferPointer) { self.bytes = [UInt8](bytes) }

    /// The MessagePack bytes.
    public var messagePack: [UInt8] { bytes }

    package func write(into output: OutputBytes) { output.append(bytes) }

    /// Number of entries.
    public var count: Int {
        bytes.withUnsafeBytes { raw in
            var reader = MessagePackReader(raw)
            return (try? reader.readMapHeader()) ?? 0
        }
    }
    public var isEmpty: Bool { count == 0 }

    /// The value of the entry `name`; nil if there is none. Setting it replaces the entry in place or adds it at the end;
    /// setting nil removes it.
    public subscript(name: String) -> DocumentValue? {
        get {
            bytes.withUnsafeBytes { raw in
                guard var reader = Document.find(name, in: raw) else { return nil }
                return try? DocumentValue.decode(from: &reader)
            }
        }
        set {
            var list = entries
            // By bytes, as the node does: `==` equates canonically equivalent names.
            if let index = list.firstIndex(where: { $0.0.utf8.elementsEqual(name.utf8) }) {
                if let newValue { list[index].1 = newValue } else { list.remove(at: index) }
            } else if let newValue {
                list.append((name, newValue))
            }
            let omitted: [OmittedField] = omittedFields.filter { $0.path.first != name }
            self = Document(list)
            omittedFields += omitted
        }
    }

    /// All entries, in order.
    public var entries: [(String, DocumentValue)] {
        bytes.withUnsafeBytes { raw in
            var reader = MessagePackReader(raw)
            var entries: [(String, DocumentValue)] = []
            guard let count = try? reader.readMapHeader() else { return [] }
            for _ in 0..<count {
                guard let name = try? reader.readString(), let value = try? DocumentValue.decode(from: &reader) else { break }
                entries.append((name, value))
            }
            return entries
        }
    }

    /// The value of `_id` if it is a string; no other value is decoded.
    public var id: String? { self["_id"]?.stringValue }

    /// The stored document in a response to CREATE, which puts the key as `id` in front of it. A stored
    /// document begins with `_id`, so a leading `id` is never the program's own.
    var withoutLeadingID: Document {
        bytes.withUnsafeBytes { (raw: UnsafeRawBufferPointer) -> Document in
            var reader = MessagePackReader(raw)
            guard let count: Int = try? reader.readMapHeader(), count > 0,
                (try? reader.readStringBytes())?.elementsEqual("id".utf8) == true, (try? reader.skipValue()) != nil
            else { return self }
            var stored: Document = self
            stored.bytes = Document.map(of: count - 1, UnsafeRawBufferPointer(rebasing: raw[reader.position...]))
            return stored
        }
    }

    /// A reader that is positioned at the value of the entry `name`; nil if there is none.
    package static func find(_ name: String, in raw: UnsafeRawBufferPointer) -> MessagePackReader? {
        var reader = MessagePackReader(raw)
        guard let count = try? reader.readMapHeader() else { return nil }
        var name = name
        return name.withUTF8 { wanted in
            for _ in 0..<count {
                guard let key = try? reader.readStringBytes() else { return nil }
                if key.elementsEqual(UnsafeRawBufferPointer(wanted)) { return reader }
                guard (try? reader.skipValue()) != nil else { return nil }
            }
            return nil
        }
    }

    /// A map header followed by the encoded entries.
    package static func map(of count: Int, _ entries: UnsafeRawBufferPointer) -> [UInt8] {
        let output = OutputBytes(capacity: entries.count + 8)
        output.writeMapHeader(count)
        output.append(entries)
        return [UInt8](output.bytes)
    }
}

extension Document: ExpressibleByDictionaryLiteral, CustomStringConvertible {
    public init(dictionaryLiteral elements: (String, DocumentValue)...) { self.init(elements) }

    /// The document as JSON. docs/using/types.md describes how values without a JSON form are written.
    public var description: String {
        bytes.withUnsafeBytes { raw in
            (try? MessagePackValue(decoding: raw)).map { JSONText.write($0) } ?? "(damaged document of \(raw.count) bytes)"
        }
    }
}
