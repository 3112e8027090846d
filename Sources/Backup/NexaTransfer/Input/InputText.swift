import NexaWire

/// Reads the byte order mark and determines the line ends of an input, for all formats. Text without
/// a mark has the encoding of the plan, or else is UTF-8.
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
        let delimiter: UInt8? = input.format.isDelimited ? input.delimiter : nil
        if markByteCount == 0, encoding != .utf8,
            let complaint = EncodingMismatch.complaint(about: beginning, encoding, delimiter: delimiter)
        {
            throw .unusable("\(window.name), read as \(encoding.name), \(complaint); name its encoding with --encoding")
        }
        if !input.format.isDelimited && encoding.replacesBackslash {
            throw .unusable("--encoding \(encoding.name) has another character for the backslash, so JSON would lose its escapes")
        }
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
        if let mark = TextEncoding.mark(window.bytes) {
            // The name "UTF-16" leaves the byte order to the mark.
            if let given = input.encoding, given != mark.encoding,
                given.unitByteCount == 1 || given.unitByteCount != mark.encoding.unitByteCount
            {
                throw .unusable(
                    "\(window.name) has the byte order mark of \(mark.encoding.name), but --encoding is \(given.name)")
            }
            return (mark.encoding, mark.byteCount)
        }
        if let given = input.encoding { return (given, 0) }
        // UTF-16 and UTF-32 can pass as UTF-8, but each of their line feeds has a zero beside it.
        let beginning: Slice<UnsafeRawBufferPointer> = window.bytes.prefix(InputIdentity.prefixByteCountMax)
        guard !beginning.prefix((beginning.firstIndex(of: 0x0A) ?? beginning.count) + 2).contains(0) else {
            throw .unusable("\(window.name) has a zero byte in its first line; name the file's encoding with --encoding")
        }
        return (.utf8, 0)
    }
}
