import NexaWire

/// The fields that describe a query, as MessagePack slices of its payload, which must outlive this
/// value. Taking them copies nothing, so they can be kept until it is known whether the request was
/// slow.
package struct QueryParts {
    package var filter: UnsafeRawBufferPointer?
    package var sort: UnsafeRawBufferPointer?
    package var pipeline: UnsafeRawBufferPointer?
    var field: UnsafeRawBufferPointer?
    var hint: UnsafeRawBufferPointer?
    var skip: UnsafeRawBufferPointer?
    var limit: UnsafeRawBufferPointer?
    var key: UnsafeRawBufferPointer?
    package private(set) var trace: TraceContext?

    package init() {}

    package init(_ fields: RequestFields) {
        (filter, sort, pipeline) = (fields.raw(.filters), fields.raw(.sort), fields.raw(.pipeline))
        (field, hint) = (fields.raw(.field), fields.raw(.hint))
        (skip, limit, key) = (fields.raw(.skip), fields.raw(.limit), fields.raw(.key))
        if fields.has(.traceparent), let text = try? fields.string(.traceparent) { trace = TraceContext(traceparent: text) }
    }

    /// The parts with their values as JSON, at most `NormalizedQuery.byteCountMax` bytes; nil if there
    /// are none. Documents, updates and credentials are never included.
    package var valuesText: String? {
        let parts: KeyValuePairs<String, UnsafeRawBufferPointer?> = [
            "key": key, "filter": filter, "sort": sort, "pipeline": pipeline, "field": field, "hint": hint, "skip": skip,
            "limit": limit,
        ]
        let members: [String] = parts.compactMap { name, bytes in
            guard let bytes else { return nil }
            let text: [UInt8]? = bytes.count <= 16 * NormalizedQuery.byteCountMax ? try? JSONText.write(bytes) : nil
            return "\"\(name)\": " + (text.map { String(decoding: $0, as: UTF8.self) } ?? "<\(bytes.count) bytes>")
        }
        return members.isEmpty ? nil : ("{" + members.joined(separator: ", ") + "}").truncated(to: NormalizedQuery.byteCountMax)
    }
}
