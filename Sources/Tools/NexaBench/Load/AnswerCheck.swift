import Glibc

/// Checks that a response contains the expected record. It searches byte by byte and allocates memory, so only a sample of the
/// responses is checked.
enum AnswerCheck {
    static func contains(_ bytes: UnsafeRawPointer, _ count: Int, emailOf id: UInt64) -> Bool {
        contains(bytes, count, "user" + BenchRecord.serialText(of: id) + "@example.com")
    }

    static func contains(_ bytes: UnsafeRawPointer, _ count: Int, _ text: String) -> Bool {
        var text = text
        return text.withUTF8 { contains(bytes, count, UnsafeRawBufferPointer($0)) }
    }

    /// Whether the response contains the whole text of record `id`. True for documents without a text.
    static func contains(_ bytes: UnsafeRawPointer, _ count: Int, _ text: RecordText?, of id: UInt64) -> Bool {
        guard let text else { return true }
        return contains(bytes, count, UnsafeRawBufferPointer(start: text.letters(of: id), count: text.byteCount))
    }

    private static func contains(_ bytes: UnsafeRawPointer, _ count: Int, _ wanted: UnsafeRawBufferPointer) -> Bool {
        var at = 0
        while at + wanted.count <= count, let found = memchr(bytes + at, Int32(wanted[0]), count - at) {
            at = UnsafeRawPointer(found) - bytes
            if at + wanted.count <= count && memcmp(bytes + at, wanted.baseAddress!, wanted.count) == 0 { return true }
            at += 1
        }
        return false
    }
}
