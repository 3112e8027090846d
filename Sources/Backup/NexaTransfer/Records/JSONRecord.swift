import NexaWire

/// A JSON record: a line, one of several values, or an element of an array.
enum JSONRecord {
    /// Whether the record consists only of white space and comments.
    @inline(__always)
    static func isBlank(_ record: UnsafeRawBufferPointer) -> Bool {
        record.first != UInt8(ascii: "{") && JSONBlank.end(in: record, from: 0) == record.count
    }

    /// Appends the value as MessagePack; `log` then holds its conversions. Common deviations from
    /// JSON are accepted in a second attempt, only if the strict parser fails, so that valid files
    /// cost nothing more.
    static func encode(
        _ record: UnsafeRawBufferPointer, depthMax: Int, _ log: ConversionLog, into output: OutputBytes
    ) throws(RecordProblem) {
        do throws(JSONError) {
            try JSONParser.parse(record, into: output, depthMax: depthMax, log: log)
            return
        } catch { log.removeAll() }
        do throws(JSONError) {
            try JSONParser.parse(record, into: output, depthMax: depthMax, extensions: .slips, log: log)
        } catch {
            throw JSONFault.problem(error, in: record)
        }
    }

    /// Replaces the map at `start` by the document at `path` in it. If that document has no `_id`, it gets that of the map.
    static func keepDocument(at path: [String], from start: Int, in output: OutputBytes) throws(RecordProblem) {
        let record = UnsafeRawBufferPointer(rebasing: output.bytes[start...])
        var place = record
        for name in path {
            guard let next = RecordEncoder.find(name, in: place) else {
                throw RecordProblem("there is no '\(name)' in it, where --records says that its document is")
            }
            place = next
        }
        let document = [UInt8](place)
        let id = RecordEncoder.find("_id", in: record).map { [UInt8]($0) }
        output.truncate(to: start)
        output.append(document)
        guard let id else { return }
        var reader = MessagePackReader(UnsafeRawBufferPointer(rebasing: output.bytes[start...]))
        guard let count = try? reader.readMapHeader(),
            RecordEncoder.find("_id", in: UnsafeRawBufferPointer(rebasing: output.bytes[start...])) == nil
        else { return }
        MapHeader.replace(at: start, newCount: count + 1, in: output)
        output.writeString("_id")
        output.append(id)
    }
}
