/// Small text files as people save them: UTF-8 with or without the mark that Notepad puts in front, or UTF-16 with it.

import Glibc

package enum TextFile {
    /// Reads all of a file, or says why not; the reason names the file.
    package static func read(_ path: String, byteCountMax: Int = 1 << 20) throws(ConfigurationError) -> String {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw failure(path, errno) }
        defer { close(descriptor) }
        var content: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 16 << 10)
        while content.count <= byteCountMax {
            let count = Glibc.read(descriptor, &chunk, chunk.count)
            if count < 0 { throw failure(path, errno) }
            if count == 0 { return try text(of: content, path: path) }
            content.append(contentsOf: chunk[..<count])
        }
        throw ConfigurationError("\(path) is larger than \(ByteCount(byteCountMax).text), the limit for a text file")
    }

    /// - Parameter path: Named in the error.
    package static func text(of bytes: [UInt8], path: String) throws(ConfigurationError) -> String {
        switch (bytes.first, bytes.dropFirst().first) {
        case (0xFF, 0xFE): return utf16(bytes) { UInt16($0) | UInt16($1) << 8 }
        case (0xFE, 0xFF): return utf16(bytes) { UInt16($0) << 8 | UInt16($1) }
        default: break
        }
        let content = bytes.starts(with: [0xEF, 0xBB, 0xBF]) ? bytes[3...] : bytes[...]
        if let text = String(validating: content, as: UTF8.self), !content.contains(0) { return text }
        throw ConfigurationError("\(path):\(lineOfDamage(content)): not UTF-8 text; save the file with the encoding UTF-8")
    }

    private static func utf16(_ bytes: [UInt8], _ unit: (UInt8, UInt8) -> UInt16) -> String {
        let units = stride(from: 2, to: bytes.count - 1, by: 2).map { unit(bytes[$0], bytes[$0 + 1]) }
        return String(decoding: units, as: UTF16.self)
    }

    /// The first line that is no text, from 1.
    private static func lineOfDamage(_ bytes: ArraySlice<UInt8>) -> Int {
        let lines = bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        return 1 + (lines.firstIndex { $0.contains(0) || String(validating: $0, as: UTF8.self) == nil } ?? 0)
    }

    private static func failure(_ path: String, _ number: Int32) -> ConfigurationError {
        ConfigurationError("cannot read \(path): \(String(cString: strerror(number)))")
    }
}
