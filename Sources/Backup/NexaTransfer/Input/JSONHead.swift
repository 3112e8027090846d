import NexaWire

/// Determines the form of a JSON file from its beginning: values, an array, or a map that contains the list of documents. The
/// ending `.jsonl` or `.json` alone does not decide it.
struct JSONHead {
    private(set) var shape: RecordCutter.Shape
    /// Number of bytes before the first record.
    private(set) var byteCount: Int
    /// The path from each record to its document.
    private(set) var documentPath: [String]
    /// A warning for the user, although the file can be read.
    private(set) var note: String?

    init(_ input: InputPlan, _ form: TextForm, _ window: InputWindow) throws(TransferError) {
        shape = input.format == .jsonl ? .lines : .values
        byteCount = 0
        documentPath = input.records ?? []
        guard let first = try Self.skipBlank(window, from: 0) else { return }
        switch window.bytes[first] {
        case UInt8(ascii: "["):
            if input.format == .jsonl { guard try Self.beginsListOfMaps(window, at: first) else { return } }
            shape = .arrayElements
            byteCount = first + 1
        case UInt8(ascii: "{") where input.kind == .geojson && input.records == nil:
            // Without a list of features the file is one feature or geometry, or a sequence of them.
            documentPath = ["features"]
            try findList(window, in: first)
            documentPath = []
        case UInt8(ascii: "{") where !documentPath.isEmpty:
            if input.format == .json { try findList(window, in: first) }
        case UInt8(ascii: "{") where input.records == nil: try examine(input, form, window, first)
        default: break
        }
    }

    /// The offset of the next byte that is not white space or part of a comment; nil if there is none.
    private static func skipBlank(_ window: InputWindow, from start: Int) throws(TransferError) -> Int? {
        while true {
            let at = JSONBlank.end(in: window.bytes, from: start)
            if let at, at < window.bytes.count { return at }
            if window.isAtEnd || window.bytes.count > BatchSource.recordByteCountMax { return nil }
            try window.fill()
        }
    }

    /// Whether the file is an array of maps. In `.jsonl` a line may also be an array, although that is not a document.
    private static func beginsListOfMaps(_ window: InputWindow, at start: Int) throws(TransferError) -> Bool {
        guard let next = try skipBlank(window, from: start + 1) else { return true }
        return [UInt8(ascii: "{"), UInt8(ascii: "]")].contains(window.bytes[next])
    }

    // MARK: The first record

    /// Detects files whose maps are not the documents.
    private mutating func examine(
        _ input: InputPlan, _ form: TextForm, _ window: InputWindow, _ first: Int
    ) throws(TransferError) {
        var cutter = RecordCutter(shape, isFirst: true, lineEnd: form.lineEnd ?? 0x0A)
        var cut = cutter.next(in: window.bytes, from: first, isWhole: window.isAtEnd)
        while case .needsMore = cut, window.bytes.count <= BatchSource.recordByteCountMax {
            try window.fill()
            cut = cutter.next(in: window.bytes, from: first, isWhole: window.isAtEnd)
        }
        guard case .record(let range, let next) = cut else { return }
        let value = OutputBytes(capacity: range.count)
        let text = UnsafeRawBufferPointer(rebasing: window.bytes[range])
        guard (try? JSONParser.parse(text, into: value, extensions: .slips)) != nil else { return }
        let origin = JSONOrigin(value.bytes, isLine: input.format == .jsonl)
        if let objection = origin.objection { throw .unusable("\(window.name): \(objection)") }
        // After the first record a pipe may deliver nothing for a while. So this waits for more input only if the decision
        // depends on it.
        let isWorthWaiting = origin.objectionToOne != nil || origin.noteOnOne != nil && (window.isFile || window.isAtEnd)
        guard isWorthWaiting, try Self.skipBlank(window, from: next) == nil else { return }
        if let objection = origin.objectionToOne { throw .unusable("\(window.name): \(objection)") }
        note = origin.noteOnOne.map { "\(window.name): \($0)" }
    }

    // MARK: --records

    /// Follows the path from the map at `start` until it leads to a list. If there is none, the path applies within each
    /// record.
    private mutating func findList(_ window: InputWindow, in start: Int) throws(TransferError) {
        var map = start
        for (depth, name) in documentPath.enumerated() {
            guard let value = try Self.member(name, of: map, window) else { return }
            if window.bytes[value] == UInt8(ascii: "[") {
                shape = .listElements(mapCount: depth + 1)
                byteCount = value + 1
                documentPath.removeFirst(depth + 1)
                return
            }
            guard window.bytes[value] == UInt8(ascii: "{") else { return }
            map = value
        }
    }

    /// The offset of the value of `name` in the map at `start`.
    private static func member(_ name: String, of start: Int, _ window: InputWindow) throws(TransferError) -> Int? {
        var at = start + 1
        while let key = try skipBlank(window, from: at), window.bytes[key] == UInt8(ascii: "\"") {
            guard let keyEnd = try valueEnd(window, from: key), let colon = try skipBlank(window, from: keyEnd),
                window.bytes[colon] == UInt8(ascii: ":"), let value = try skipBlank(window, from: colon + 1)
            else { return nil }
            let text = try? JSONParser.parse(UnsafeRawBufferPointer(rebasing: window.bytes[key..<keyEnd]))
            if text == MessagePackValue.string(name).encoded() { return value }
            guard let end = try valueEnd(window, from: value), let comma = try skipBlank(window, from: end),
                window.bytes[comma] == UInt8(ascii: ",")
            else { return nil }
            at = comma + 1
        }
        return nil
    }

    private static func valueEnd(_ window: InputWindow, from start: Int) throws(TransferError) -> Int? {
        while true {
            switch JSONScan(window: window.bytes, isWhole: window.isAtEnd).value(at: start, isElement: true) {
            case .record(let range, _): return range.upperBound
            case .needsMore where window.bytes.count <= BatchSource.recordByteCountMax: try window.fill()
            default: return nil
            }
        }
    }
}
