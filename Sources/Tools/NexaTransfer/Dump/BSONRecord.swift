import CBSON
import NexaWire

/// A BSON document: its length as an int32, which counts itself, its elements, and a zero byte. It is converted by way of
/// extended JSON, so that its types become exactly what those of a file of `mongoexport` become.
enum BSONRecord {
    /// The length of the document that begins here; nil if no document has this length. Needs four bytes.
    static func length(_ bytes: UnsafeRawBufferPointer) -> Int? {
        guard bytes.count >= 4 else { return nil }
        let length = Int(Int32(littleEndian: bytes.loadUnaligned(as: Int32.self)))
        return (5...BatchSource.recordByteCountMax).contains(length) ? length : nil
    }

    static func cut(in window: UnsafeRawBufferPointer, from start: Int, isWhole: Bool) -> RecordCutter.Cut {
        let rest = UnsafeRawBufferPointer(rebasing: window[start...])
        if rest.isEmpty { return isWhole ? .end : .needsMore }
        let length = length(rest)
        if rest.count < length ?? 4 { return isWhole ? .broken("the document is truncated, or is not BSON") : .needsMore }
        guard let length, rest[length - 1] == 0 else { return .broken("this is not a BSON document") }
        return .record(start..<start + length, next: start + length)
    }

    static func isValid(_ record: UnsafeRawBufferPointer) -> Bool {
        guard let json = json(record) else { return false }
        bson_free(json.baseAddress)
        return true
    }

    /// Whether a document is a bucket of a time-series collection, which holds many measurements by
    /// column.
    static func isTimeSeriesBucket(_ record: UnsafeRawBufferPointer) -> Bool {
        let output = OutputBytes()
        try? encode(record, depthMax: nestingDepthMax, types: .keptTypes, ConversionLog(), into: output)
        guard let control = RecordEncoder.find("control", in: output.bytes) else { return false }
        return withExtendedLifetime(output) {
            RecordEncoder.find("data", in: output.bytes).map { MessagePackReader($0).nextKind == .map } == true
                && ["version", "min", "max"].allSatisfy { RecordEncoder.find($0, in: control) != nil }
                && RecordEncoder.find("min", in: control).map { MessagePackReader($0).nextKind == .map } == true
        }
    }

    /// Appends the document as MessagePack, and notes its conversions in `log`.
    static func encode(
        _ record: UnsafeRawBufferPointer, depthMax: Int, types: JSONExtensions, _ log: ConversionLog, into output: OutputBytes
    ) throws(RecordProblem) {
        guard let json = json(record) else { throw RecordProblem("it is not valid BSON, or has a string that is not UTF-8") }
        defer { bson_free(json.baseAddress) }
        do throws(RecordProblem) {
            try JSONRecord.encode(UnsafeRawBufferPointer(json), depthMax: depthMax, types: types, log, into: output)
        } catch {
            // An offset in the JSON means nothing to the user.
            throw RecordProblem(error.reason)
        }
    }

    private static func json(_ record: UnsafeRawBufferPointer) -> UnsafeMutableRawBufferPointer? {
        var count = 0
        guard let bytes = record.baseAddress?.assumingMemoryBound(to: UInt8.self),
            let text = nexa_bson_as_json(bytes, record.count, &count)
        else { return nil }
        return UnsafeMutableRawBufferPointer(start: text, count: count)
    }
}
