import NexaWire

/// Finds the first byte of an input that is not valid in its encoding. It sees the input as UTF-8,
/// in which `TextDecoder` has left invalid bytes invalid.
struct TextCheck {
    private let form: TextForm
    private var line: UInt64
    /// The first fault in the text so far, with its line.
    private(set) var fault: String?

    init(_ form: TextForm, line: UInt64) {
        self.form = form
        self.line = line
    }

    /// Checks the next piece, and returns the length of the part that it has checked. Unless
    /// `isLast`, that part ends before a character or a line end that may be incomplete.
    mutating func scan(_ piece: UnsafeRawBufferPointer, isLast: Bool) -> Int {
        guard fault == nil else { return piece.count }
        let tail: Slice<UnsafeRawBufferPointer> = piece.suffix(isLast ? 0 : 3)
        var end: Int = tail.lastIndex { $0 >= 0xC0 } ?? piece.count
        while end > tail.startIndex && piece[end - 1] == 0x0D { end -= 1 }
        let text = UnsafeRawBufferPointer(rebasing: piece[..<end])
        let place: Int? = Self.firstFault(in: text)
        line += UInt64(form.lineCount(UnsafeRawBufferPointer(rebasing: text[..<(place ?? end)])))
        if let place { fault = "line \(line) \(Self.complaint(text[place], form.encoding))" }
        return end
    }

    /// What is wrong with a record, to follow its name in a sentence; nil if it is valid text.
    static func complaint(about text: UnsafeRawBufferPointer, _ encoding: TextEncoding) -> String? {
        firstFault(in: text).map { complaint(text[$0], encoding) }
    }

    private static func complaint(_ byte: UInt8, _ encoding: TextEncoding) -> String {
        let what: String =
            encoding == .utf8 ? "the byte 0x\(String(byte, radix: 16, uppercase: true)), which is" : "a byte that is"
        return "has \(what) not valid in \(encoding.name); name the file's encoding with --encoding"
    }

    private static func firstFault(in text: UnsafeRawBufferPointer) -> Int? {
        // Much faster than the parser, but it does not tell the place.
        guard String(validating: text.assumingMemoryBound(to: UInt8.self), as: UTF8.self) == nil else { return nil }
        var parser = Unicode.UTF8.ForwardParser()
        var rest = text.makeIterator()
        var place: Int = 0
        while case .valid(let character) = parser.parseScalar(from: &rest) { place += character.count }
        return place
    }
}
