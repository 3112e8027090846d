import NexaWire

/// Determines the encoding and the line ends of an input from its first bytes, for all formats.
struct InputText {
    static let returnRemark = "with a carriage return as the end of a line"
    /// The largest document of MongoDB.
    private static let bsonByteCountMax = 16 << 20

    /// The given plan with the encoding of the input.
    private(set) var plan: InputPlan
    private(set) var form = TextForm()
    /// Remarks for the user about unusual properties of the text.
    private(set) var remarks: [String] = []

    /// Afterwards `window` contains UTF-8 without a byte order mark.
    init(_ input: InputPlan, _ window: InputWindow) throws(TransferError) {
        plan = input
        // The rows of a sheet are UTF-8 with line feeds.
        if input.kind == .xlsx { return }
        // The length of a BSON document may equal a magic number.
        let isBSON = input.kind == .bson && BSONRecord.length(window.bytes) ?? .max <= Self.bsonByteCountMax
        if !isBSON, let objection = FileKind.objection(window.bytes) { throw .unusable("\(window.name): \(objection)") }
        guard input.format.isText else {
            form = .none
            return
        }
        let (encoding, markByteCount) = try Self.encoding(input, window)
        window.consume(markByteCount)
        plan.encoding = encoding
        form.encoding = encoding
        if encoding != .utf8 {
            remarks.append("as \(encoding.name)")
            try window.decode(as: encoding)
            try window.fill(to: InputIdentity.prefixByteCountMax)
        }
        if let objection = FileKind.objection(window.bytes) { throw .unusable("\(window.name): \(objection)") }
        if input.format.isDelimited && FileKind.isJSON(window.bytes) {
            throw .unusable(
                "\(window.name) holds JSON: pass --format jsonl when each line is a document, and --format json otherwise")
        }
        let beginning = window.bytes.prefix(InputIdentity.prefixByteCountMax)
        guard Self.endsLinesWithReturn(beginning, isTable: input.format.isDelimited) else { return }
        form.lineEnd = UInt8(ascii: "\r")
        if input.format != .json { remarks.append(Self.returnRemark) }
    }

    /// Whether a carriage return by itself ends a line, as on old Macs: one precedes the first line
    /// feed outside quotes. In JSON it may be white space, so that line feed must end the text.
    private static func endsLinesWithReturn(_ text: Slice<UnsafeRawBufferPointer>, isTable: Bool) -> Bool {
        var isQuoted = false
        var hasReturn = false
        for (byte, next) in zip(text, text.dropFirst()) {
            switch byte {
            case UInt8(ascii: "\""): isQuoted.toggle()
            case UInt8(ascii: "\n") where !isQuoted: return hasReturn && isTable
            case UInt8(ascii: "\r") where !isQuoted && next != UInt8(ascii: "\n"): hasReturn = true
            default: break
            }
        }
        return hasReturn
    }

    private static func encoding(
        _ input: InputPlan, _ window: InputWindow
    ) throws(TransferError) -> (TextEncoding, markByteCount: Int) {
        let beginning = UnsafeRawBufferPointer(rebasing: window.bytes.prefix(InputIdentity.prefixByteCountMax))
        if let given = input.encoding {
            // "UTF-16" does not name the byte order; the byte order mark does.
            guard let mark = TextEncoding.mark(beginning), mark.encoding.unitByteCount == given.unitByteCount,
                given == .utf8 || given.unitByteCount > 1
            else { return (given, 0) }
            return (mark.encoding, mark.byteCount)
        }
        let isWhole = window.isAtEnd && beginning.count == window.bytes.count
        switch EncodingDetection.decide(beginning, isWhole: isWhole, mayBeCodePage: input.format.isDelimited) {
        case .sure(let encoding, let markByteCount): return (encoding, markByteCount)
        case .unclear(let readings, let offset):
            let line = 1 + TextForm().lineCount(UnsafeRawBufferPointer(rebasing: beginning[..<offset]))
            let words = readings.map { "'\($0.word)' in \($0.encoding.name.lowercased())" }.joined(separator: ", ")
            let example = (readings.first?.encoding ?? .cp1252).name.lowercased()
            throw .unusable(
                "\(window.name) is not UTF-8, and its encoding cannot be detected: line \(line)"
                    + (words.isEmpty ? " has byte 0x\(String(beginning[offset], radix: 16, uppercase: true))" : " reads \(words)")
                    + "; specify it with --encoding, such as --encoding \(example)")
        }
    }
}
