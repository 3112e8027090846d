// The argument types of the generated request builders, besides `DocumentValue`.

import NexaWire

/// A Swift type that stands for a scalar type of the request table.
protocol ScalarField {
    var documentValue: DocumentValue { get }
}

extension Bool: ScalarField {
    var documentValue: DocumentValue { .bool(self) }
}

extension Int: ScalarField {
    var documentValue: DocumentValue { .int(Int64(self)) }
}

extension Double: ScalarField {
    var documentValue: DocumentValue { .double(self) }
}

extension String: ScalarField {
    var documentValue: DocumentValue { .string(self) }
}

extension [UInt8]: ScalarField {
    var documentValue: DocumentValue { .binary(self) }
}

extension Bool {
    /// For a flag that is sent only when it is set.
    var trueOrNil: Bool? { self ? true : nil }
}

/// One MessagePack value with user data, encoded without an intermediate `DocumentValue`.
struct EncodedValue {
    let output = OutputBytes(capacity: 512)

    init(_ value: DocumentValue) { value.encode(into: output) }

    init(document: some Encodable) throws(NexaError) { try Request.encodeDocument(document, into: output) }

    init(newDocument: some Encodable, _ keys: KeyGenerator) throws(NexaError) { try keys.encodeNew(newDocument, into: output) }

    init(newDocuments documents: [some Encodable], _ keys: KeyGenerator) throws(NexaError) {
        output.writeArrayHeader(documents.count)
        for document in documents { try keys.encodeNew(document, into: output) }
    }

    /// An array of `count` values that are already encoded.
    init(elements: UnsafeRawBufferPointer, count: Int) {
        output.writeArrayHeader(count)
        output.append(elements)
    }
}
