import CBSON
import NexaWire

/// A BSON document: its length as an int32, which counts itself, its elements, and a zero byte. An
/// element is a type byte, a name that ends with a zero byte, and a value (bsonspec.org).
///
/// The rarer types are converted by way of Extended JSON, so that they become exactly what those of
/// `mongoexport` become. Documents are not: one with the key `$oid` would become an ObjectId.
enum BSONRecord {
    private static var invalid: RecordProblem { RecordProblem("it is not valid BSON, or has a string that is not UTF-8") }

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
        guard (try? encode(record, depthMax: nestingDepthMax, ConversionLog(), into: output)) != nil,
            let control = RecordEncoder.find("control", in: output.bytes)
        else { return false }
        return withExtendedLifetime(output) {
            RecordEncoder.find("data", in: output.bytes).map { MessagePackReader($0).nextKind == .map } == true
                && ["version", "min", "max"].allSatisfy { RecordEncoder.find($0, in: control) != nil }
                && RecordEncoder.find("min", in: control).map { MessagePackReader($0).nextKind == .map } == true
        }
    }

    /// Appends the document as MessagePack, and notes its conversions in `log`. The caller validates
    /// the result, whose names may repeat and whose strings may not be UTF-8.
    static func encode(
        _ record: UnsafeRawBufferPointer, depthMax: Int, _ log: ConversionLog, into output: OutputBytes
    ) throws(RecordProblem) {
        try append(record, isArray: false, depth: 1, depthMax, log, output)
    }

    private static func append(
        _ document: UnsafeRawBufferPointer, isArray: Bool, depth: Int, _ depthMax: Int, _ log: ConversionLog,
        _ output: OutputBytes
    ) throws(RecordProblem) {
        guard depth <= depthMax else { throw RecordProblem("nesting is deeper than \(depthMax)") }
        guard document.count >= 5, document.last == 0, let bytes = document.baseAddress?.assumingMemoryBound(to: UInt8.self)
        else { throw invalid }
        // The header precedes the elements, so they are counted first.
        var (at, count): (Int, Int) = (4, 0)
        while at < document.count - 1 {
            let end: Int = nexa_bson_element_end(bytes, document.count, at)
            guard end > at, end < document.count else { throw invalid }
            (at, count) = (end, count + 1)
        }
        if isArray { output.writeArrayHeader(count) } else { output.writeMapHeader(count) }
        at = 4
        for _ in 0..<count {
            let end: Int = nexa_bson_element_end(bytes, document.count, at)
            guard let nameEnd = document[(at + 1)..<end].firstIndex(of: 0) else { throw invalid }
            if !isArray { output.writeString(bytes: UnsafeRawBufferPointer(rebasing: document[(at + 1)..<nameEnd])) }
            let (type, value) = (document[at], UnsafeRawBufferPointer(rebasing: document[(nameEnd + 1)..<end]))
            if type == 0x03 || type == 0x04 {
                try append(value, isArray: type == 0x04, depth: depth + 1, depthMax, log, output)
            } else {
                try append(scalar: value, type: type, log, output)
            }
            at = end
        }
    }

    /// libbson has checked that `value` has the length of its type.
    private static func append(
        scalar value: UnsafeRawBufferPointer, type: UInt8, _ log: ConversionLog, _ output: OutputBytes
    ) throws(RecordProblem) {
        func int64() -> Int64 { Int64(littleEndian: value.loadUnaligned(as: Int64.self)) }
        switch type {
        case 0x01: output.writeDouble(Double(bitPattern: UInt64(bitPattern: int64())))
        case 0x02: output.writeString(bytes: UnsafeRawBufferPointer(rebasing: value.dropFirst(4).dropLast()))
        case 0x07: output.writeExt(type: ExtensionType.objectID, value)
        case 0x08: output.writeBool(value[0] != 0)
        case 0x09: Timestamp(unixMilliseconds: int64()).body.withUnsafeBytes { output.writeExt(type: -1, $0) }
        case 0x0A: output.writeNil()
        case 0x10: output.writeInt(Int64(Int32(littleEndian: value.loadUnaligned(as: Int32.self))))
        case 0x12: output.writeInt(int64())
        default:
            // A document with this one value, named "v".
            let scratch = OutputBytes(capacity: value.count + 8)
            defer { withExtendedLifetime(scratch) {} }
            scratch.appendBE(Int32(value.count + 8).byteSwapped)
            scratch.append([type, UInt8(ascii: "v"), 0])
            scratch.append(value)
            scratch.appendU8(0)
            guard let json = json(scratch.bytes) else { throw invalid }
            defer { bson_free(json.baseAddress) }
            scratch.removeAll()
            do throws(RecordProblem) {
                try JSONRecord.encode(UnsafeRawBufferPointer(json), depthMax: nestingDepthMax, log, into: scratch)
            } catch {
                // An offset in the JSON means nothing to the user.
                throw RecordProblem(error.reason)
            }
            guard let converted = RecordEncoder.find("v", in: scratch.bytes) else { throw invalid }
            output.writeRaw(converted)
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
