import NexaWire

/// Detects the encoding of a file from its first bytes only, so that a later run comes to the same result.
///
/// 1. A byte order mark names the encoding.
/// 2. If zero bytes occur at every second position only, it is UTF-16.
/// 3. Text that is UTF-8 except for a few bytes is UTF-8.
/// 4. Otherwise it is a Windows code page: 1252 if 1250 gives the same characters, 1250 if only that one gives letters within
/// words.
///    Any other text has several possible readings, and the user has to choose.
package enum EncodingDetection {
    package enum Decision: Equatable {
        case sure(TextEncoding, markByteCount: Int)
        /// The word at `offset` reads differently in each of these encodings.
        case unclear([Reading], offset: Int)
    }

    package struct Reading: Equatable {
        package let encoding: TextEncoding
        package let word: String
    }

    /// `isWhole`: the file ends with `beginning`. `mayBeCodePage`: false for JSON, which has to be Unicode.
    package static func decide(_ beginning: UnsafeRawBufferPointer, isWhole: Bool, mayBeCodePage: Bool) -> Decision {
        if let mark = TextEncoding.mark(beginning) { return .sure(mark.encoding, markByteCount: mark.byteCount) }
        if let encoding = utf16(beginning) { return .sure(encoding, markByteCount: 0) }
        // The last character may be incomplete.
        let cutByteCount = isWhole ? 0 : beginning.suffix(3).reversed().prefix { $0 >= 0x80 }.count
        let text = UnsafeRawBufferPointer(rebasing: beginning.dropLast(cutByteCount))
        guard mayBeCodePage, !isMostlyUTF8(text) else { return .sure(.utf8, markByteCount: 0) }
        return codePage(text)
    }

    // MARK: Unicode

    /// In UTF-16, most characters of Western text have a zero byte; in other languages at least separators, digits and line
    /// breaks have one.
    private static func utf16(_ bytes: UnsafeRawBufferPointer) -> TextEncoding? {
        var zeros = (even: 0, odd: 0)
        for at in bytes.indices where bytes[at] == 0 {
            if at % 2 == 0 { zeros.even += 1 } else { zeros.odd += 1 }
        }
        let enough = max(4, bytes.count / 2 / 8)
        if zeros.odd >= enough && zeros.even == 0 { return .utf16LittleEndian }
        return zeros.even >= enough && zeros.odd == 0 ? .utf16BigEndian : nil
    }

    private static func isMostlyUTF8(_ bytes: UnsafeRawBufferPointer) -> Bool {
        if bytes.allSatisfy({ $0 < 0x80 }) { return true }
        var parser = Unicode.UTF8.ForwardParser()
        var rest = bytes.makeIterator()
        var count = (characters: 0, strays: 0)
        while true {
            switch parser.parseScalar(from: &rest) {
            case .valid(let character): if character.count > 1 { count.characters += 1 }
            case .error: count.strays += 1
            case .emptyInput: return count.strays <= count.characters
            }
        }
    }

    // MARK: Code pages

    /// Characters that may occur within a word: apostrophe, dashes, no-break space, soft hyphen, middle dot.
    private static let signsWithinWords: Set<UInt8> = [0x92, 0x96, 0x97, 0xA0, 0xAD, 0xB7]
    /// Low quotation marks, which occur before a word; in DOS code pages these bytes are letters.
    private static let openingSigns: Set<UInt8> = [0x82, 0x84]

    private static func codePage(_ bytes: UnsafeRawBufferPointer) -> Decision {
        // The byte 0xFF is a letter that almost no text contains (ÿ), so the file is treated as UTF-8 with invalid bytes.
        if bytes.contains(0xFF) { return .sure(.utf8, markByteCount: 0) }
        let west = CodePage.cp1252
        let central = CodePage.cp1250
        func isLetter(_ at: Int) -> Bool { bytes.indices.contains(at) && (isPlainLetter(bytes[at]) || bytes[at] >= 0x80) }
        var unclear: Int?
        var isCentral = false
        var mayBeCentral = true
        for at in bytes.indices where bytes[at] >= 0x80 {
            let byte = bytes[at]
            let isWithin = isLetter(at - 1) && isLetter(at + 1)
            switch (west.isLetter(byte), central.isLetter(byte)) {
            case (true, _) where west[byte] == central[byte] && byte >= 0xC0: break
            case (false, true):
                // In "£5" the sign is a currency, in "Wa³êsa" it is a letter in the wrong encoding.
                if bytes.indices.contains(at + 1) && (0x30...0x39).contains(bytes[at + 1]) { continue }
                if isWithin { isCentral = true }
                unclear = unclear ?? at
            case (false, false):
                let isOdd =
                    isWithin && !signsWithinWords.contains(byte) || openingSigns.contains(byte) && isLetter(at - 1)
                    || west[byte] == nil
                if isOdd { (unclear, mayBeCentral) = (unclear ?? at, false) }
            default: unclear = unclear ?? at
            }
        }
        let isLatin = hasMostlyPlainLetters(bytes)
        if unclear == nil && isLatin { return .sure(.cp1252, markByteCount: 0) }
        if isCentral && mayBeCentral && isLatin { return .sure(.cp1250, markByteCount: 0) }
        let at = unclear ?? bytes.firstIndex(where: { $0 >= 0x80 }) ?? 0
        return .unclear(readings(of: word(around: at, in: bytes)), offset: at)
    }

    private static func isPlainLetter(_ byte: UInt8) -> Bool { (0x61...0x7A).contains(byte | 0x20) }

    /// Whether words with non-ASCII letters consist mostly of ASCII letters. Then the script is Latin, and not Cyrillic or
    /// Greek.
    private static func hasMostlyPlainLetters(_ bytes: UnsafeRawBufferPointer) -> Bool {
        var total = (plain: 0, other: 0)
        var word = (plain: 0, other: 0)
        for byte in bytes {
            if isPlainLetter(byte) { word.plain += 1 } else if byte >= 0xC0 { word.other += 1 }
            guard byte < 0x80 && !isPlainLetter(byte) else { continue }
            if word.other > 0 { total = (total.plain + word.plain, total.other + word.other) }
            word = (0, 0)
        }
        if word.other > 0 { total = (total.plain + word.plain, total.other + word.other) }
        return total.other <= total.plain
    }

    private static func word(around place: Int, in bytes: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        func isPart(_ byte: UInt8) -> Bool { byte >= 0x80 || isPlainLetter(byte) }
        var start = place
        var end = place + 1
        while start > 0 && place - start < 20 && isPart(bytes[start - 1]) { start -= 1 }
        while end < bytes.count && end - place < 20 && isPart(bytes[end]) { end += 1 }
        return UnsafeRawBufferPointer(rebasing: bytes[start..<end])
    }

    /// The word in each encoding in which it is a plausible word, without duplicates.
    private static func readings(of word: UnsafeRawBufferPointer) -> [Reading] {
        var result: [Reading] = []
        for encoding in [TextEncoding.cp1252, .cp1250, .cp1251, .cp850, .macintosh] {
            let text = OutputBytes()
            _ = TextDecoder(encoding)?.decode(word, isWhole: true, into: text)
            guard let reading = String(validating: text.bytes, as: UTF8.self), !result.contains(where: { $0.word == reading }),
                isWord(reading.unicodeScalars)
            else { continue }
            result.append(Reading(encoding: encoding, word: reading))
        }
        return result
    }

    /// Whether the text has letters of only one script, and no capital after a small letter.
    private static func isWord(_ text: String.UnicodeScalarView) -> Bool {
        text.allSatisfy(\.properties.isAlphabetic) && Set(text.map { (0x400...0x4FF).contains($0.value) }).count == 1
            && !zip(text, text.dropFirst()).contains { $0.properties.isLowercase && $1.properties.isUppercase }
    }
}
